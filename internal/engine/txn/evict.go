package txn

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// A store evicts keys, but not pages, and evicting a collection's key frees nearly nothing at first. So
// in a cache the executor of journal 0 evicts the large collections of all journals itself:
//
//  1. admit refuses a request that would leave less than a margin free or evictable, and wakes the sweeper.
//  2. The sweeper frees unreferenced trees, and deletes the collections that the stores rank coldest.
//  3. The request's origin repeats it until it is admitted, or there is nothing left to evict.

const (
	// cacheShare is the part of a cache, one by this, that is left for plain keys, and that one eviction frees.
	cacheShare = 16
	// exhaustedFor is how long requests are not kept waiting after a search for victims has failed.
	exhaustedFor = 500 * time.Millisecond
	// surveyTimeout keeps eviction going while a journal or a partition is unavailable.
	surveyTimeout = 3 * time.Second
	// pageEstimate is about the bytes of a stored page.
	pageEstimate = 3 << 10
)

// errEvicting refuses a request for the moment. Origins know it by its text, which is part of the peer protocol.
var errEvicting error = &classified{"store full: collections are being evicted", kv.ErrFull}

// awaitEviction reports, after a pause, whether a request that has failed with err should be repeated.
func awaitEviction(ctx context.Context, err error, tries int) bool {
	if !errors.Is(err, kv.ErrFull) || err.Error() != errEvicting.Error() {
		return false
	}
	wait := 2 * time.Millisecond << min(tries, 5)
	deadline, limited := ctx.Deadline()
	return (!limited || time.Until(deadline) > time.Second) && sleep.For(ctx, wait)
}

// evicting returns the node's cache, or nil unless it may evict at the moment.
func (l *Layer) evicting() evict.Cache {
	if n, ok := l.node.(interface{ Cache() evict.Cache }); ok {
		if c := n.Cache(); c != nil && c.Scope() != evict.NoKeys {
			return c
		}
	}
	return nil
}

// cacheMargin returns how many bytes of a cache must stay free or evictable. A collection that moves into
// pages hardly grows, but the store briefly holds it three times, and would evict its hottest keys for that.
func (l *Layer) cacheMargin(total int) int {
	return min(total/cacheShare+2*min(l.cfg.Inline.Hard, l.cfg.MaxValue), total/4)
}

// askEviction reports whether eviction may make room for some bytes, and starts it if so.
func (r *room) askEviction(need, capacity int) bool {
	if at := r.exhausted.Load(); need > capacity || at != nil && time.Since(*at) < exhaustedFor {
		return false
	}
	select {
	case r.short <- need:
	default:
	}
	return true
}

// makeRoom evicts until the members have space for some bytes and the margin.
func (e *executor) makeRoom(ctx context.Context, need int) {
	e.survey(ctx)
	for ctx.Err() == nil {
		e.settle(ctx)
		m := e.room.last.Load()
		own, _ := e.l.node.Room()
		lacking := need + e.l.cacheMargin(m.total) - min(m.free, int(own))
		if lacking <= 0 {
			break
		}
		if !e.evictSome(ctx, lacking+m.total/cacheShare) {
			e.room.exhausted.Store(new(time.Now()))
			break
		}
	}
	select {
	case <-e.room.short: // from before there was room
	default:
	}
}

// survey makes the other journals store their trees, and adds those to the sweeper.
func (e *executor) survey(ctx context.Context) {
	if time.Since(e.room.surveyed) < exhaustedFor {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	if others, _ := e.l.runningJournals(ctx, 1); len(others) > 0 { // after an error, it evicts what it knows
		each(others, func(_ int, at *endpoint) { at.checkpoint(ctx, 0) })
		e.loadTrees(ctx, keepOthers)
	}
	e.room.surveyed = time.Now()
}

// settle measures the free space after a checkpoint.
func (e *executor) settle(ctx context.Context) {
	e.room.measure(ctx, e.l, e.at.checkpoint(ctx, e.room.last.Load().settled))
}

// checkpoint waits until the commits so far are written back and dropped from the journal. It returns the
// executor's room.settled, or else the given one.
func (at *endpoint) checkpoint(ctx context.Context, settled int) int {
	var through Encoder
	for began := time.Now(); time.Since(began) < 2*maintainEvery; {
		answer, err := at.do(ctx, Request{Program: settleProgram, Args: [][]byte{through}})
		if err != nil {
			break
		}
		d := Decode(answer)
		done := d.Bool()
		settled, through = int(int64(d.Uint())), d.Bytes()
		if !sleep.For(ctx, 2*time.Millisecond) || done { // the last pause is for the deletion of segments
			break
		}
	}
	return settled
}

// settleSpace asks for a checkpoint of the commits up to a seq, or else of all so far. It answers whether
// that is complete, with room.settled and the seq.
func settleSpace(tx *Tx, args [][]byte) ([]byte, error) {
	if len(args) != 1 {
		return nil, errMalformed
	}
	e := tx.b.e
	e.room.wanted = cmp.Or(Decode(args[0]).Uint(), e.journal.lastWrite)
	done := e.journal.pagesThrough >= e.room.wanted
	if done && e.journal.truncatable() {
		e.clients.recheck = true // makes this batch commit
	}
	var answer, through Encoder
	through.Uint(e.room.wanted)
	answer.Bool(done)
	answer.Uint(uint64(e.room.settled))
	answer.Bytes(through)
	return answer, nil
}

// victim is a tree with its rank for eviction.
type victim struct {
	tree     collection.TreeID
	coldness float64 // +Inf if its key seems not to refer to it
}

// evictSome frees up to about some bytes from a sample of the trees, and reports whether it has freed any.
func (e *executor) evictSome(ctx context.Context, bytes int) bool {
	const coldShare = 4 // of a sample, one by this, is evicted at most
	for sample := range slices.Chunk(e.sweeper.all(), sweepKeys) {
		var freeing sync.WaitGroup
		var freed atomic.Bool
		victims, evicted := e.rankSample(ctx, sample), 0
		for _, v := range victims {
			if bytes <= 0 || evicted > min(len(victims)/coldShare, sweepTrees) {
				break
			}
			args := [][]byte{e.treeArg(v.tree)}
			if !math.IsInf(v.coldness, 1) {
				args = append(args, nil)
			}
			answer, err := e.do(ctx, evictProgram, args...)
			d := Decode(answer)
			if err != nil || !d.Bool() {
				continue
			}
			deleted, pages, key := d.Bool(), d.Int(), d.Bytes()
			if n, ok := e.l.node.(interface{ Evicted(key []byte) }); ok && deleted {
				n.Evicted(key)
			}
			bytes, evicted = bytes-pages*pageEstimate, evicted+1
			freeing.Go(func() {
				if e.free(ctx, v.tree, false) {
					freed.Store(true)
				}
			})
		}
		if freeing.Wait(); freed.Load() {
			return true
		}
	}
	return false
}

// rankSample returns the trees that may be evicted, coldest first. Those whose replica does not answer come last.
func (e *executor) rankSample(ctx context.Context, trees []collection.TreeID) (victims []victim) {
	ranks := map[collection.TreeID]float64{}
	ownerless := e.askOwners(ctx, coldnessMessage, trees, func(d *Decoder) {
		tree := collection.TreeID(d.Uint())
		ranks[tree] = math.Float64frombits(d.Uint())
	})
	for _, tree := range ownerless {
		ranks[tree] = math.Inf(1)
	}
	for _, tree := range trees {
		if rank, known := ranks[tree]; !known {
			victims = append(victims, victim{tree, math.Inf(-1)})
		} else if !math.IsNaN(rank) {
			victims = append(victims, victim{tree, rank})
		}
	}
	slices.SortFunc(victims, func(a, b victim) int {
		return cmp.Or(cmp.Compare(b.coldness, a.coldness), cmp.Compare(e.sweeper.lastChange(a.tree), e.sweeper.lastChange(b.tree)))
	})
	return victims
}

// rankTrees answers a coldnessMessage from this node's store. NaN stands for a key that must not be evicted.
func (l *Layer) rankTrees(ctx context.Context, d *Decoder) (ranks Encoder) {
	for cache := l.evicting(); cache != nil && d.More(); {
		tree, owner := d.Uint(), d.Bytes()
		e, err := l.node.Peek(ctx, owner)
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			break
		}
		rank, evictable := cache.Coldness(owner, l.node.Now())
		claimed := claim.Is(&e) // it is in use, and the store may be a write-back behind
		switch claim.Unwrap(&e); {
		case claimed && !evictable:
			rank = math.Inf(-1)
		case claimed:
		case err != nil || !e.Live(l.node.Now()) || collection.TreeOf(&e) != collection.TreeID(tree):
			rank = math.Inf(1)
		case !evictable:
			rank = math.NaN()
		}
		ranks.Uint(tree)
		ranks.Uint(math.Float64bits(rank))
	}
	return ranks
}

// evictTree makes sure that a tree can be freed at once. Only with a second argument does it delete a key
// that refers to the tree. It answers whether it has succeeded, whether it has deleted the key, the
// number of pages, and the key.
func evictTree(tx *Tx, args [][]byte) ([]byte, error) {
	tree, _, err := decodeTreeArg(args)
	if err != nil {
		return nil, err
	}
	p, cache := (*pages)(tx), tx.b.e.l.evicting()
	if e := p.read(tree, 0); e == nil || e.Deleted || cache == nil || len(tx.b.e.snapshots) > 0 {
		return nil, nil
	}
	h, err := p.header(tree)
	if err != nil {
		return nil, err
	}
	live := false
	if len(h.owner) > 0 {
		e := tx.Entry(h.owner)
		if live = collection.TreeOf(e) == tree; live && (len(args) == 1 || !cache.Scope().Includes(e)) {
			return nil, nil
		}
		// The key may only have expired, and a slower clock must not find it without its pages.
		if s := tx.key(h.owner); s != nil && (live || e.Deleted) {
			tombstone := kv.Entry{Key: s.entry.Key, Version: tx.w.nextVersion(s, tx.w.began), Deleted: true}
			if !live {
				tombstone.Expires = e.Expires // which is yet to be reported
			}
			tx.write(s, &tombstone)
		}
	}
	var answer Encoder
	answer.Bool(true)
	answer.Bool(live)
	answer.Uint(uint64(h.last))
	answer.Bytes(h.owner)
	return answer, nil
}

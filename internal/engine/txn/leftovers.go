package txn

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// An executor that stops abruptly leaves claims and segments that no journal refers to. One that is
// deposed can write more of them late, and can even restore the pages of a deleted tree. They only
// cost space. Its successor scans for them after the takeover, and again when the deposed one asks.
// It repeats the scan at growing intervals, because a write that reached only a minority of its
// replicas appears once they are repaired.

const (
	// touchAtOnce bounds the keys of a touch, which reads their values.
	touchAtOnce = 32
	// The pause between scans doubles within these bounds, but is at least rescanRest times their duration.
	minRescan, maxRescan, rescanRest = 4 * time.Second, 6 * time.Hour, 100
)

// leftovers is the cleanup that an executor has yet to do. It is safe for concurrent use.
type leftovers struct {
	inherited []span       // set by the takeover
	scans     atomic.Int64 // requested and not finished
	// afterFailure says that an executor on another node did not resign. Its last writes may appear only when its node
	// returns, which is often why this executor resigns. So the next one must scan too.
	afterFailure bool

	mu      sync.Mutex      // guards doubted
	doubted map[string]bool // keys that may have a claim of this executor that it does not hold
}

func (o *leftovers) none() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.scans.Load() == 0 && len(o.doubted) == 0
}

// doubt records whether a key may have a claim that the executor does not hold.
func (o *leftovers) doubt(key []byte, may bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !may {
		delete(o.doubted, string(key))
		return
	}
	if o.doubted == nil {
		o.doubted = map[string]bool{}
	}
	o.doubted[string(key)] = true
}

// removeLeftovers runs until ctx ends.
func (e *executor) removeLeftovers(ctx context.Context) {
	o := &e.leftovers
	interval, next := maxRescan, time.Now().Add(maxRescan)
	for live := true; live; live = sleep.For(ctx, standByEvery) {
		requested, began := o.scans.Load(), time.Now()
		if requested > 0 {
			interval, next = minRescan, began
		}
		if !began.Before(next) {
			scan := e.scanLeftovers(ctx)
			if !scan.finished {
				return
			}
			o.scans.Add(-requested)
			rest := min(rescanRest*scan.took, maxRescan)
			next = time.Now().Add(max(interval, rest))
			interval = min(2*interval, maxRescan)
		}
		o.mu.Lock()
		doubted := slices.Collect(maps.Keys(o.doubted))
		o.mu.Unlock()
		for part := range slices.Chunk(doubted, touchAtOnce) {
			keys := make([][]byte, len(part))
			for i, key := range part {
				keys[i] = []byte(key)
			}
			_, _ = e.do(ctx, reclaimProgram, keys...) // a key stays doubted until it is claimed
		}
	}
}

// scanLeftovers scans once for each kind of leftover.
func (e *executor) scanLeftovers(ctx context.Context) scanResult {
	checkTrees := func(ctx context.Context) scanResult { return e.loadTrees(ctx, checkOthers) }
	var total scanResult
	for _, scan := range []func(context.Context) scanResult{e.removeSegments, e.releaseClaims, checkTrees, e.removePages} {
		part := scan(ctx)
		if !part.finished {
			return total
		}
		total.took += part.took
	}
	total.finished = true
	return total
}

// requestScan is the program by which a deposed executor reports that it has stopped writing.
func requestScan(tx *Tx, _ [][]byte) ([]byte, error) {
	tx.b.e.leftovers.scans.Add(1)
	return nil, nil
}

// removeSegments deletes the segments of earlier executors that the journal did not refer to.
func (e *executor) removeSegments(ctx context.Context) scanResult {
	return e.l.scan(ctx, int(namespace.Internal), namespace.ClientKey(segmentPrefix), false, func(segments []node.Listed) error {
		var ops []kv.Op
		for i := range segments {
			name := segments[i].Key[len(segmentPrefix):]
			if len(name) != 16 {
				continue
			}
			epoch, number := binary.BigEndian.Uint64(name), binary.BigEndian.Uint64(name[8:])
			kept := slices.ContainsFunc(e.leftovers.inherited, func(s span) bool { return s.epoch == epoch && number-s.first < s.count })
			if claim.Marked(number) == e.at.number && epoch < e.sweeper.epoch && !kept {
				ops = append(ops, opkind.NewBlind(kv.Delete, kv.Entry{Key: segments[i].Key}))
			}
		}
		return firstError(e.l.doAll(ctx, ops))
	})
}

// releaseClaims touches the keys that earlier executors have claimed.
func (e *executor) releaseClaims(ctx context.Context) scanResult {
	return e.l.scan(ctx, node.AllDatabases, nil, false, func(entries []node.Listed) error {
		var keys [][]byte
		for i := range entries {
			if c, claimed := claim.Parse(&entries[i].Entry); claimed && !c.ID.Foreign(e.at.number) && c.ID.Epoch < e.sweeper.epoch {
				keys = append(keys, entries[i].Key)
			}
		}
		for part := range slices.Chunk(keys, touchAtOnce) {
			if _, err := e.do(ctx, touchProgram, part...); err != nil {
				return err
			}
		}
		return nil
	})
}

// touchKeys reads keys, which makes the executor adopt and then release any claims on them.
func touchKeys(tx *Tx, keys [][]byte) ([]byte, error) {
	for _, key := range keys {
		tx.Prefetch(key)
	}
	for _, key := range keys {
		tx.localKey(key)
	}
	return nil, nil
}

// reclaimKeys claims keys, which also defeats any earlier claim that is still in flight.
func reclaimKeys(tx *Tx, keys [][]byte) ([]byte, error) {
	for _, key := range keys {
		tx.Prefetch(key)
	}
	for _, key := range keys {
		if s := tx.localKey(key); s != nil {
			s.wantClaim = true
		} else if isForeign(tx.w.failed[string(key)]) {
			tx.b.e.leftovers.doubt(key, false)
		}
	}
	return nil, nil
}

// removePages deletes the pages that belong to no tree.
func (e *executor) removePages(ctx context.Context) scanResult {
	return e.l.scan(ctx, int(namespace.Internal), namespace.ClientKey(pagePrefix), false, func(entries []node.Listed) (err error) {
		keys := make([][]byte, len(entries))
		for i := range entries {
			keys[i] = entries[i].Key
		}
		if len(keys) > 0 {
			_, err = e.do(ctx, strayProgram, keys...)
		}
		return err
	})
}

// deleteStrayPages deletes those of the given pages that their tree's header does not cover.
func deleteStrayPages(tx *Tx, keys [][]byte) ([]byte, error) {
	p := (*pages)(tx)
	keys = slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool { return len(key) != len(pagePrefix)+12 || !bytes.HasPrefix(key, pagePrefix) })
	for _, key := range keys {
		tree, _ := splitPageKey(key)
		if header := pageKey(nil, tree, 0); tx.w.cache.pages[string(header)] == nil {
			tx.announce(header, missedPage)
		}
	}
	keys = slices.DeleteFunc(keys, func(key []byte) bool {
		if tx.err != nil { // it is about an earlier page, and must not be cleared
			return true
		}
		tree, id := splitPageKey(key)
		stored := p.read(tree, 0)
		if foreign, ok := errors.AsType[*foreignError](tx.err); ok && covers(&foreign.header, id) {
			tx.err = nil // it needs no handoff
		}
		if stored == nil || covers(stored, id) {
			return true
		}
		p.Prefetch(tree, id)
		return false
	})
	for _, key := range keys {
		if tree, id := splitPageKey(key); p.read(tree, id) != nil { // another journal may have given it a higher seq
			p.set(tree, id, nil)
		}
	}
	return nil, nil
}

// covers reports whether a page may belong to the tree of a header.
func covers(header *kv.Entry, id collection.PageID) bool {
	h, err := decodeHeader(header.Value)
	return !header.Deleted && (err != nil || id <= h.last)
}

// scanResult describes a scan. It is finished unless its context has ended.
type scanResult struct {
	finished bool
	// took leaves out the attempts that have failed, so that an outage does not make a scan look expensive.
	took time.Duration
}

// scan visits the stored entries with a prefix at a gentle pace, a page at a time, and repeats a page
// after an error.
func (l *Layer) scan(ctx context.Context, db int, prefix []byte, values bool, visit func([]node.Listed) error) scanResult {
	var result scanResult
	req := node.ListRequest{DB: db, Prefix: prefix, Values: values, Limit: 1000}
	for wait := time.Duration(0); sleep.For(ctx, wait); {
		began := time.Now()
		listing, cancel := context.WithTimeout(ctx, storageTimeout)
		page, err := l.node.List(listing, req)
		cancel()
		wait = 3 * time.Since(began)
		for i := range page.Entries {
			e := &page.Entries[i]
			e.Key = namespace.ID(e.DB).Key(e.Key)
		}
		if err == nil {
			err = visit(page.Entries)
		}
		switch {
		case errors.Is(err, kv.ErrNoScan), err == nil && page.Complete:
			result.took += time.Since(began)
			result.finished = true
			return result
		case err != nil:
			wait = time.Second
		default:
			result.took += time.Since(began) + wait
			req.Cursor = page.Cursor
		}
	}
	return result
}

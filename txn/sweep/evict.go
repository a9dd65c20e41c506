package sweep

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/origin"
)

// A store evicts keys, but not pages, and evicting a collection's key frees nearly nothing at first. So in a
// cache, the sweeper of journal 0 evicts the large collections of all journals itself:
//
//  1. The executor refuses a request that would leave less than a margin free or evictable, and wakes the sweeper.
//  2. The sweeper frees unreferenced trees, and deletes the collections that the stores rank coldest.
//  3. The request's origin repeats it until it is admitted, or there is nothing left to evict.

const (
	// surveyTimeout keeps eviction going while a journal or a partition is unavailable.
	surveyTimeout = 3 * time.Second
	// pageEstimate is about the bytes of a stored page.
	pageEstimate = 3 << 10
)

// makeSpace evicts until the members have space for some bytes and the margin.
func (s *Sweeper) makeSpace(ctx context.Context, need int) {
	estimate := s.cfg.Space
	s.survey(ctx)
	for ctx.Err() == nil {
		settled := checkpoint(ctx, s.cfg.Client.At(s.cfg.Journal), estimate.MeasuredAt())
		estimate.Measure(ctx, settled)
		bytes := estimate.ToEvict(need)
		if bytes == 0 {
			break
		}
		if !s.evictSome(ctx, bytes) {
			estimate.Exhausted()
			break
		}
	}
	select {
	case <-estimate.Short(): // this request is from before there was space
	default:
	}
}

// survey makes the other journals store their trees, and adds those to the sweeper's.
func (s *Sweeper) survey(ctx context.Context) {
	if time.Since(s.surveyed) < journal.SpaceExhaustedFor {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	registry, _ := s.cfg.Store.ReadRegistry(ctx) // after an error, it evicts the trees that it knows
	others, _ := s.cfg.Store.Unresigned(ctx, registry.Started.Without(0))
	if len(others) > 0 {
		s.cfg.Client.Each(others, func(_ int, o *origin.Origin) { checkpoint(ctx, o, 0) })
		s.loadTrees(ctx, keepOthers)
	}
	s.surveyed = time.Now()
}

// checkpoint waits until a journal's commits so far are written back and dropped from it. It returns the
// executor's [journal.SpaceEstimate.Settled], or the given one if that does not answer.
func checkpoint(ctx context.Context, o *origin.Origin, settled int) int {
	var through []byte
	for began := time.Now(); time.Since(began) < 2*format.Period; {
		answer, err := o.Do(ctx, origin.Request{Program: format.SettleProgram, Args: [][]byte{through}})
		if err != nil {
			break
		}
		d := format.Decode(answer)
		done := d.Bool()
		settled = int(int64(d.Uint()))
		through = d.Bytes()
		if !sleep.For(ctx, 2*time.Millisecond) || done { // the last pause is for the deletion of segments
			break
		}
	}
	return settled
}

// victim is a tree with its rank for eviction.
type victim struct {
	tree collection.TreeID
	// coldness is +Inf if the tree's key seems not to refer to it.
	coldness float64
}

// evictSome frees up to about some bytes from a sample of the trees, and reports whether it has freed any.
func (s *Sweeper) evictSome(ctx context.Context, bytes int) bool {
	for sample := range slices.Chunk(s.Trees.all(), keysPerPoll) {
		var freeing sync.WaitGroup
		var freed atomic.Bool
		victims := s.rank(ctx, sample)
		quota := 1 + min(len(victims)/4, treesAtOnce) // only the coldest quarter of a sample is cold enough
		for _, v := range victims {
			if bytes <= 0 || quota == 0 {
				break
			}
			pages, ok := s.unlink(ctx, v)
			if !ok {
				continue
			}
			bytes -= pages * pageEstimate
			quota--
			freeing.Go(func() {
				if s.free(ctx, v.tree, false) {
					freed.Store(true)
				}
			})
		}
		freeing.Wait()
		if freed.Load() {
			return true
		}
	}
	return false
}

// unlink makes sure that no key refers to a victim, and returns the number of its pages. It does not delete the
// key of one that only seemed unreferenced.
func (s *Sweeper) unlink(ctx context.Context, v victim) (pages int, ok bool) {
	args := [][]byte{treeArg(v.tree, s.cfg.Journal)}
	if !math.IsInf(v.coldness, 1) {
		args = append(args, nil)
	}
	answer, err := s.do(ctx, format.EvictProgram, args...)
	d := format.Decode(answer)
	if err != nil || !d.Bool() {
		return 0, false
	}
	deleted := d.Bool()
	pages = d.Int()
	if deleted {
		s.cfg.Node.Evicted(d.Bytes())
	}
	return pages, true
}

// rank returns the trees that may be evicted, coldest first. Those whose replica does not answer come last.
func (s *Sweeper) rank(ctx context.Context, trees []collection.TreeID) []victim {
	ranks := map[collection.TreeID]float64{}
	ownerless := s.askOwners(ctx, format.ColdnessMessage, trees, func(d *format.Decoder) {
		tree := collection.TreeID(d.Uint())
		ranks[tree] = math.Float64frombits(d.Uint())
	})
	for _, tree := range ownerless {
		ranks[tree] = math.Inf(1)
	}
	var victims []victim
	for _, tree := range trees {
		rank, answered := ranks[tree]
		if !answered {
			rank = math.Inf(-1)
		}
		if !math.IsNaN(rank) {
			victims = append(victims, victim{tree, rank})
		}
	}
	slices.SortFunc(victims, func(a, b victim) int {
		return cmp.Or(cmp.Compare(b.coldness, a.coldness), cmp.Compare(s.Trees.lastChange(a.tree), s.Trees.lastChange(b.tree)))
	})
	return victims
}

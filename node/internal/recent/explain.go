package recent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// pilots is how many partitions search for a window before the others, which then start from the result.
const pilots = 8

// Difference is the part of a partition that has yet to be compared.
type Difference struct {
	Partition int
	Buckets   Buckets
}

// Finding has the entries of replicas A and B in some buckets, sorted by key. All other entries of those buckets were
// equal, on each replica at some moment since Explain was called.
type Finding struct {
	Partition int
	A, B      []kv.Entry
	// Last says that no bucket of the partition is left.
	Last bool
}

// Explain removes from each difference the buckets that it can prove, and passes their recent entries to found. It
// stops at the first error, which may be that of found. The remaining buckets must be walked.
func (p *Pair) Explain(ctx context.Context, differences []*Difference, found func(Finding) error) error {
	x := explanation{Pair: p, source: p.local.Source, began: p.local.Source.cfg.Now(), found: found}
	searches := make([]*search, len(differences))
	for i, d := range differences {
		searches[i] = &search{Difference: d, window: window{budget: max(smallWalk, p.walkCost(d.Partition))}}
	}
	searches, err := x.attemptAll(ctx, searches)
	for size := pilots; len(searches) > 0 && err == nil; size *= pilots {
		group := searches[:min(size, len(searches))]
		searches = searches[len(group):]
		for _, s := range group {
			s.hint = x.needed
		}
		x.needed = reach{}
		for len(group) > 0 && err == nil {
			group, err = x.attemptAll(ctx, group)
		}
	}
	return err
}

// explanation is one call of Explain.
type explanation struct {
	*Pair
	source *Source
	began  int64 // It is in Unix milliseconds.
	found  func(Finding) error
	needed reach // It covers all differences that the current group of partitions has shown.
}

// search is the state of one partition.
type search struct {
	*Difference
	window
}

// outcome is what both replicas have answered in one attempt.
type outcome struct{ local, remote sample }

// attemptAll makes one attempt for each search, and returns those that need another.
func (x *explanation) attemptAll(ctx context.Context, searches []*search) (unfinished []*search, err error) {
	for len(searches) > 0 {
		outcomes, err := x.attempt(ctx, firstBatch(searches))
		if err != nil {
			return nil, err
		}
		timelimit.Heartbeat(ctx)
		for i := range outcomes {
			again, err := x.evaluate(searches[i], &outcomes[i])
			if err != nil {
				return nil, err
			}
			if again {
				unfinished = append(unfinished, searches[i])
			}
		}
		searches = searches[len(outcomes):]
	}
	return unfinished, nil
}

// firstBatch returns as many searches as one reply is likely to answer.
func firstBatch(searches []*search) []*search {
	keys := 0
	for i, s := range searches {
		keys += s.limit
		if keys >= maxKeys {
			return searches[:i+1]
		}
	}
	return searches
}

// attempt makes one round trip. It returns the outcomes of the first searches, at least one.
func (x *explanation) attempt(ctx context.Context, searches []*search) (outcomes []outcome, err error) {
	partitions := make([]int, len(searches))
	for i, s := range searches {
		partitions[i] = s.Partition
	}
	err = x.source.snapshots.Snapshot(ctx, partitions, func(snapshot derived.Snapshot) error {
		probes, own, err := x.prepare(ctx, snapshot, searches)
		if err != nil {
			return err
		}
		reply, err := x.remote.Ask(ctx, Request{Probes: probes})
		if err != nil {
			return err
		}
		if n := len(reply.Samples); n == 0 || n > len(probes) {
			return fmt.Errorf("got %d samples for %d probes", n, len(probes))
		}
		for i, theirs := range reply.Samples {
			if theirs.Digest != nil && !theirs.Overflow {
				own[i].Heads, err = x.source.lookUp(ctx, snapshot, slices.Concat(probes[i].Keys, keysOf(theirs.Heads)))
				if err != nil {
					return err
				}
			}
			outcomes = append(outcomes, outcome{local: own[i], remote: theirs})
		}
		return nil
	})
	return outcomes, err
}

// prepare returns the probes of the first searches, and the local samples without their heads.
func (x *explanation) prepare(ctx context.Context, snapshot derived.Snapshot, searches []*search) (probes []probe, own []sample, err error) {
	size := messageSize{began: time.Now()}
	for _, s := range searches {
		p := probe{Partition: s.Partition, Buckets: s.Buckets, Since: kv.Reading(max(0, x.began-s.age)), Limit: s.limit}
		local := sample{Digest: x.source.digest(snapshot, s.Partition)}
		if local.Digest != nil {
			p.Keys, local.listing, err = x.source.list(ctx, &p)
			if err != nil {
				return nil, nil, err
			}
		}
		if local.Digest == nil || local.Overflow {
			p = probe{Partition: s.Partition} // Only the digests are compared.
		}
		probes = append(probes, p)
		own = append(own, local)
		size.add(p.Keys)
		if size.full() {
			break
		}
	}
	return probes, own, nil
}

// evaluate reports what an attempt has proved, and returns whether to make another.
func (x *explanation) evaluate(s *search, o *outcome) (again bool, err error) {
	if o.local.Digest == nil || o.remote.Digest == nil {
		return false, nil
	}
	both := listing{
		Read:      max(o.local.Read, o.remote.Read),
		Overflow:  o.local.Overflow || o.remote.Overflow,
		Exhausted: o.local.Exhausted && o.remote.Exhausted,
	}
	if proven := s.Buckets & equalRemainders(&o.local, &o.remote); proven != 0 {
		local := entriesIn(proven, o.local.Heads)
		remote := entriesIn(proven, o.remote.Heads)
		if oldest, ok := oldestMissed(local, remote); ok {
			x.needed.age = max(x.needed.age, x.began-oldest.Wall().UnixMilli())
			x.needed.entries = max(x.needed.entries, both.Read)
		}
		f := Finding{
			Partition: s.Partition, Last: proven == s.Buckets,
			A: x.local.apply(local, s.Partition), B: x.remote.apply(remote, s.Partition),
		}
		if x.swapped {
			f.A, f.B = f.B, f.A
		}
		if err := x.found(f); err != nil {
			return false, err
		}
		s.Buckets &^= proven
	}
	return s.Buckets != 0 && s.advance(both), nil
}

// equalRemainders returns the buckets in which two replicas are equal apart from the samples' heads.
func equalRemainders(a, b *sample) Buckets {
	var equal Buckets
	ofB := b.remainder()
	for i, sum := range a.remainder() {
		if sum == ofB[i] {
			equal |= 1 << i
		}
	}
	return equal
}

// remainder returns the digest of the entries that are not in Heads.
func (s *sample) remainder() [derived.Buckets]uint64 {
	rest := *s.Digest
	for i := range s.Heads {
		hash := xxhash.Sum64(s.Heads[i].Key)
		rest[derived.BucketOf(hash)] -= derived.DigestShare(hash, s.Heads[i].version())
	}
	return rest
}

// oldestMissed returns the oldest write that one of two listings has and the other lacks.
func oldestMissed(a, b []kv.Entry) (oldest kv.Version, found bool) {
	for _, way := range [][2][]kv.Entry{{a, b}, {b, a}} {
		from := way[0]
		to := way[1]
		for i := range from {
			at, held := slices.BinarySearchFunc(to, from[i].Key, func(e kv.Entry, key []byte) int { return slices.Compare(e.Key, key) })
			missed := !held || to[at].Version.Compare(from[i].Version) < 0
			if missed && (!found || from[i].Version.Compare(oldest) < 0) {
				oldest = from[i].Version
				found = true
			}
		}
	}
	return oldest, found
}

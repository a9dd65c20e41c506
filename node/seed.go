package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// A seed is a file that a cluster loads once, however many nodes are started with it:
//
//  1. One node loads at a time. A node marks itself as loading and then asks the others, so of
//     two that start together at least one sees the other and backs off.
//  2. The start time is recorded on a majority before the first write, and completion after the
//     last. The records are node metadata, not keys: see seed_log.go.
//  3. An interrupted load is finished without touching keys that were written or deleted since
//     it started: see seed_resume.go.

// Seed is a file for [Node.LoadOnce].
type Seed struct {
	// ID identifies the content, for example by its checksum.
	ID string
	// Modified is when the file last changed. If an older release may have loaded the file without
	// recording it, keys that were written since then are left alone.
	Modified time.Time
	// Read passes each record to add, and stops at its first error. It may be called twice.
	Read func(add func(Record) error) error
	// Report is called, from any goroutine, for each record that could not be stored.
	Report func(Failure)
}

// SeedResult is the outcome of [Node.LoadOnce].
type SeedResult struct {
	Skipped        bool // the cluster has loaded the file before
	Stored, Failed int64
}

// seedRetry is the average pause between attempts to start a load.
const seedRetry = 400 * time.Millisecond

// LoadOnce loads a seed unless the cluster has already done so. It waits for a majority of the
// members, and for any other node that is loading. After an error or failed records, another call
// loads what is missing.
func (n *Node) LoadOnce(ctx context.Context, seed Seed) (SeedResult, error) {
	unrecorded, err := n.claimSeeds(ctx)
	if err != nil {
		return SeedResult{}, err
	}
	defer n.seeds.loading.Store(false)
	mark, started := n.seeds.snapshot()[seed.ID]
	switch now := n.Now(); {
	case mark.Done:
		return SeedResult{Skipped: true}, nil
	case started && now.Sub(time.UnixMilli(mark.Started)) > n.cfg.TombstoneGrace:
		return SeedResult{}, fmt.Errorf("a load of this file was interrupted more than %v ago, and finishing it could restore deleted keys: "+
			"run `thunderdb import` to load it anyway", n.cfg.TombstoneGrace)
	case !started:
		mark = seedMark{Started: now.UnixMilli(), Cutoff: max(kv.Reading(now.UnixMilli()), n.hlc.Last()+1)}
		if unrecorded {
			mark.Cutoff = min(mark.Cutoff, kv.Reading(max(0, seed.Modified.UnixMilli())))
		}
	}
	if err := n.recordSeed(ctx, seed.ID, mark); err != nil {
		return SeedResult{}, err
	}
	var result SeedResult
	if started || unrecorded {
		result, err = n.resumeSeed(ctx, seed, mark)
	} else {
		load := n.Load(ctx, seed.Report)
		err = errors.Join(seed.Read(load.Add), load.Close())
		result = SeedResult{Stored: load.Stored(), Failed: load.Failed()}
	}
	if err != nil || result.Failed > 0 {
		return result, err
	}
	mark.Done = true
	return result, n.recordSeed(ctx, seed.ID, mark)
}

// claimSeeds waits until this node is the only one that is loading, and knows the others' records.
// unrecorded says that the cluster may have loaded files without recording them.
func (n *Node) claimSeeds(ctx context.Context) (unrecorded bool, err error) {
	err = retrySeed(ctx, func() (bool, error) {
		if !n.seeds.loading.CompareAndSwap(false, true) {
			return false, nil
		}
		round, err := n.shareSeeds(ctx)
		claimed := err == nil && round.complete && !round.busy
		n.seeds.loading.Store(claimed)
		unrecorded = n.seeds.unrecorded || round.older
		return claimed, err
	})
	return unrecorded, err
}

// recordSeed saves a mark on this node and on a majority of the members.
func (n *Node) recordSeed(ctx context.Context, id string, mark seedMark) error {
	if err := n.seeds.merge(ctx, seedMarks{id: mark}); err != nil {
		return err
	}
	return retrySeed(ctx, func() (bool, error) {
		round, err := n.shareSeeds(ctx)
		return round.complete, err
	})
}

func retrySeed(ctx context.Context, try func() (done bool, err error)) error {
	for {
		if done, err := try(); done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(rand.N(2 * seedRetry)):
		}
	}
}

// seedRound is the outcome of exchanging records with all nodes that are up.
type seedRound struct {
	complete bool // all of them answered, and they include a majority of the members
	busy     bool // one of them is loading
	older    bool // one of them keeps no records
}

func (n *Node) shareSeeds(ctx context.Context) (seedRound, error) {
	answers, rejected, unreachable := askPeers[seedAnswer](ctx, n, seedQuestion, n.seeds.snapshot())
	round := seedRound{older: len(rejected) > 0}
	for _, answer := range answers {
		round.busy = round.busy || answer.Loading
		if err := n.seeds.merge(ctx, answer.Marks); err != nil {
			return round, err
		}
	}
	members, reached := memberNames(n.keeper.State()), 0
	for _, name := range members {
		if answers[name].Saved || name == n.cfg.Name || slices.Contains(rejected, name) {
			reached++
		}
	}
	round.complete = unreachable == nil && reached >= quorum.Majority(len(members))
	return round, nil
}

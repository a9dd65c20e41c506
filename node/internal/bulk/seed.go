package bulk

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// The code in seed*.go implements --data. A seed is a file that a cluster loads once, however many nodes
// are started with it:
//
//  1. One node loads at a time. A node marks itself as loading and then asks the others, so of
//     two that start together at least one sees the other and backs off.
//  2. The start time is recorded on a majority before the first write, and completion after the
//     last. The records are node metadata, not keys: see seed_log.go.
//  3. An interrupted load is finished without touching keys that were written or deleted since
//     it started: see seed_resume.go.
//  4. A file can have several IDs, because releases identify it differently. A record under one of
//     them counts for all, and is copied to the others for the releases that know only those.

// SeedFile is converted from node.Seed, which documents the fields.
type SeedFile struct {
	IDs      []string // node.Seed.ID and its aliases
	Modified time.Time
	Read     func(add func(Record) error) error
	Report   func(Failure)
}

// SeedResult is converted to node.SeedResult.
type SeedResult struct {
	Skipped        bool
	Stored, Failed int64
}

// Keyspace is the node's request path.
type Keyspace interface {
	// DoAll runs operations as a client would.
	DoAll(ctx context.Context, ops []kv.Op) []kv.Result
	// DoStored is DoAll on entries as they are stored, including claims.
	DoStored(ctx context.Context, ops []kv.Op) []kv.Result
}

// Seeder loads seeds and shares the records of them. It is safe for concurrent use.
type Seeder struct {
	Self      *member.Self
	Log       *SeedLog
	Keyspace  Keyspace
	Loader    *Loader
	Retention *retention.Policy
	HLC       *kv.Clock
	Now       func() time.Time
	Stalled   func() error  // reports a store that does not respond
	MaxGrace  time.Duration // the longest time that tombstones are kept
}

// seedRetry is the average pause between attempts to start a load.
const seedRetry = 400 * time.Millisecond

// LoadOnce implements node.Node.LoadOnce.
func (s *Seeder) LoadOnce(ctx context.Context, seed SeedFile) (SeedResult, error) {
	unrecorded, err := s.claimSeeds(ctx)
	if err != nil {
		return SeedResult{}, err
	}
	defer s.Log.loading.Store(false)
	mark, started := s.Log.snapshot().find(seed.IDs)
	switch now := s.Now(); {
	case mark.Done:
		return SeedResult{Skipped: true}, s.completeRecords(ctx, seed.IDs, mark)
	case started && now.Sub(time.UnixMilli(mark.Started)) > s.MaxGrace:
		return SeedResult{}, fmt.Errorf("a load of this file was interrupted more than %v ago, and finishing it could restore deleted keys: "+
			"run `thunderdb import` to load it anyway", s.MaxGrace)
	case !started:
		mark = seedMark{Started: now.UnixMilli(), Cutoff: max(kv.Reading(now.UnixMilli()), s.HLC.Last()+1)}
		if unrecorded {
			mark.Cutoff = min(mark.Cutoff, kv.Reading(max(0, seed.Modified.UnixMilli())))
		}
	}
	if err := s.recordSeed(ctx, seed.IDs, mark); err != nil {
		return SeedResult{}, err
	}
	var result SeedResult
	if started || unrecorded {
		result, err = s.resumeSeed(ctx, seed, mark)
	} else {
		load := s.Loader.Start(ctx, seed.Report)
		err = errors.Join(seed.Read(load.Add), load.Close())
		result = SeedResult{Stored: load.Stored.Load(), Failed: load.Failed.Load()}
	}
	if err != nil || result.Failed > 0 {
		return result, err
	}
	mark.Done = true
	return result, s.recordSeed(ctx, seed.IDs, mark)
}

// claimSeeds waits until this node is the only one that is loading, and knows the others' records.
// unrecorded says that the cluster may have loaded files without recording them.
func (s *Seeder) claimSeeds(ctx context.Context) (unrecorded bool, err error) {
	err = retrySeed(ctx, func() (bool, error) {
		if !s.Log.loading.CompareAndSwap(false, true) {
			return false, nil
		}
		round, err := s.shareSeeds(ctx)
		claimed := err == nil && round.complete && !round.busy
		s.Log.loading.Store(claimed)
		unrecorded = s.Log.Unrecorded || round.older
		return claimed, err
	})
	return unrecorded, err
}

// completeRecords records a finished load under those IDs of its file that lack it.
func (s *Seeder) completeRecords(ctx context.Context, ids []string, mark seedMark) error {
	marks := s.Log.snapshot()
	if !slices.ContainsFunc(ids, func(id string) bool { return !marks[id].Done }) {
		return nil
	}
	if err := s.recordSeed(ctx, ids, mark); err != nil {
		return fmt.Errorf("record that the file is already loaded: %w", err)
	}
	return nil
}

// recordSeed saves a mark under each ID, on this node and on a majority of the members.
func (s *Seeder) recordSeed(ctx context.Context, ids []string, mark seedMark) error {
	marks := seedMarks{}
	for _, id := range ids {
		marks[id] = mark
	}
	if err := s.Log.merge(ctx, marks); err != nil {
		return err
	}
	return retrySeed(ctx, func() (bool, error) {
		round, err := s.shareSeeds(ctx)
		return round.complete, err
	})
}

func retrySeed(ctx context.Context, try func() (done bool, err error)) error {
	for {
		if done, err := try(); done || err != nil {
			return err
		}
		if !sleep.For(ctx, rand.N(2*seedRetry)) {
			return ctx.Err()
		}
	}
}

// seedRound is the outcome of exchanging records with all nodes that are up.
type seedRound struct {
	complete bool // all of them answered, and they include a majority of the members
	busy     bool // one of them is loading
	older    bool // one of them keeps no records
}

func (s *Seeder) shareSeeds(ctx context.Context) (seedRound, error) {
	answers, rejected, unreachable := member.AskAll[seedAnswer](ctx, s.Self, seedQuestion, s.Log.snapshot())
	round := seedRound{older: len(rejected) > 0}
	for _, answer := range answers {
		round.busy = round.busy || answer.Loading
		if err := s.Log.merge(ctx, answer.Marks); err != nil {
			return round, err
		}
	}
	members, reached := member.Names(s.Self.Keeper.State()), 0
	for _, name := range members {
		if answers[name].Saved || name == s.Self.Name || slices.Contains(rejected, name) {
			reached++
		}
	}
	round.complete = unreachable == nil && reached >= quorum.Majority(len(members))
	return round, nil
}

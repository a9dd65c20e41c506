package bulk

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/node/internal/flushing"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/ring"
)

// The code in seed*.go implements --data. A seed is a file of initial data:
//
//  1. The node that creates a cluster first saves a plan, with a turn for each distinct file of the nodes that wait with it
//     (seed_plan.go). A cluster with a plan is closed: none of its nodes serves clients.
//  2. The plan travels with the ring, so every member has it. A file that is not in it is never loaded (seed_join.go).
//  3. The nodes take their turns in order. Each first checks with a majority that its turn is next, and then writes
//     its records as an import does (seed_write.go).
//  4. A turn belongs to a node's name, and no other node takes it over. So no load can still be running once all turns
//     have ended. An interrupted load starts again from its first record.
//  5. Any node opens the cluster once a majority has saved that all turns have ended (seed_share.go). By rule 3, no load
//     begins after that.
//
// The plan and its progress are marks (seed_marks.go), which each node saves as metadata (seed_log.go).

// Seed is a file of initial data for [Seeder.LoadOnce].
type Seed struct {
	// ID identifies the content, for example by its checksum.
	ID string
	// Check returns the number of records, or why the file is refused. It may be called again, and should then be cheap.
	Check func() (records int64, err error)
	// Read passes each record to add, and stops at its first error.
	Read func(add func(Record) error) error
	// Report is called, from any goroutine, for each record that could not be stored.
	Report func(Failure)
}

func (s Seed) hasNoRecords() bool {
	records, err := s.Check()
	return err == nil && records == 0
}

// SeedResult is the outcome of [Seeder.LoadOnce].
type SeedResult struct {
	Skipped        bool // the file has records, and this call had no turn to load them
	Stored, Failed int64
}

// Seeder loads seeds and shares the marks. It is safe for concurrent use.
type Seeder struct {
	Self    *member.Self
	Log     *SeedLog
	File    *datafile.Tracker
	Loader  *Loader
	Flusher *flushing.Flusher
	Stalled func() error // reports a store that does not respond
	Ready   func() error // reports why the node cannot load yet
	// IsUnused reports whether this node's store has no entry, and no trace of one.
	IsUnused func(context.Context) (bool, error)

	progress atomic.Pointer[seedProgress] // nil unless the node is storing its file

	// These matter only until the node has a ring.
	offer       atomic.Pointer[seedOffer]     // nil until its file has passed the check
	wouldCreate atomic.Bool                   // The node has been about to create a cluster.
	joining     atomic.Pointer[[]ring.Member] // the members of the last ring that was offered to this node
	mayJoin     atomic.Bool                   // Their cluster accepts its file.
}

const (
	// seedRetry is the average pause between attempts that involve other nodes.
	seedRetry = 400 * time.Millisecond
	// seedPoll is the pause between checks of this node's own state.
	seedPoll = 10 * time.Millisecond
)

// LoadOnce implements node.Node.LoadOnce.
func (s *Seeder) LoadOnce(ctx context.Context, seed Seed) (SeedResult, error) {
	if err := s.Announce(); err != nil {
		return SeedResult{}, err
	}
	if err := s.awaitRing(ctx, seed); err != nil {
		return SeedResult{}, err
	}
	if err := s.planAlone(ctx, seed); err != nil {
		return SeedResult{}, err
	}
	result, err := s.takeTurn(ctx, seed)
	if err == nil {
		err = s.awaitOpening(ctx)
	}
	if err != nil {
		return result, err
	}
	isLoaded := s.Log.snapshot().hasLoaded(seed.ID)
	isEmpty := !isLoaded && seed.hasNoRecords()
	result.Skipped = result.Skipped && !isEmpty
	s.File.Conclude(!isLoaded && !isEmpty)
	return result, s.awaitReady(ctx)
}

// takeTurn loads a seed if this node has a turn, once that is next.
func (s *Seeder) takeTurn(ctx context.Context, seed Seed) (SeedResult, error) {
	turn, hasTurn := s.Log.snapshot().turnOf(s.Self.Name)
	if hasTurn {
		if err := s.awaitReady(ctx); err != nil {
			return SeedResult{}, err
		}
	}
	err := retrySeed(ctx, func() (bool, error) {
		sent := s.Log.snapshot()
		reachedMajority, err := s.share(ctx)
		turn, hasTurn = s.Log.snapshot().turnOf(s.Self.Name)
		return reachedMajority && (!hasTurn || sent.isNext(turn)), err
	})
	if err != nil || !hasTurn {
		return SeedResult{Skipped: true}, err
	}
	result, err := s.writeSeed(ctx, seed)
	if err != nil {
		return result, err
	}
	ended := seedMarks{turn.key(turnPrefix): {Done: true}}
	if !seed.hasNoRecords() {
		ended[seed.ID] = seedMark{Done: true}
	}
	return result, s.record(ctx, ended)
}

func (s *Seeder) awaitReady(ctx context.Context) error {
	for s.Ready() != nil {
		if !sleep.For(ctx, seedPoll) {
			return ctx.Err()
		}
	}
	return nil
}

// NoteRestore implements node.Node.NoteRestore. Members that miss the mark get it from a later exchange.
func (s *Seeder) NoteRestore(ctx context.Context, replacesAll bool) error {
	added := s.Log.snapshot().restoration(replacesAll)
	if len(added) == 0 {
		return nil
	}
	if err := s.Log.merge(ctx, added); err != nil {
		return err
	}
	_, err := s.share(ctx)
	return err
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

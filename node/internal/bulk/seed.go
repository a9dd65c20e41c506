package bulk

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// The code in seed*.go implements --data. A seed is a file of initial data:
//
//  1. A cluster loads files until it has finished one. From then on, only a node with a claim loads its file. A file
//     without records does not count.
//  2. A node claims its file if it finds that the cluster has finished none. The node that finishes the first file adds
//     claims for all nodes that gossip knows, and for those with which it has waited for the cluster to be created,
//     unless they answer that they have no file. So those nodes all load their files, however slow they are.
//  3. A claim lasts until its file is loaded. So an interrupted load continues, also with an edited file.
//  4. One node loads at a time. A node marks itself as loading and then asks the others, so of two that start
//     together at least one sees the other and backs off.
//  5. A node serves no clients until its file is loaded (seed_progress.go), but other nodes do. No load replaces or
//     restores a key that a client has written or deleted (seed_write.go).
//  6. A file is checked before any of it is stored, and before a new node joins (seed_join.go).
//
// Claims and outcomes are marks (seed_marks.go). They are saved on a majority, as node metadata (seed_log.go).

// Seed is a file of initial data for [Seeder.LoadOnce].
type Seed struct {
	// ID identifies the content, for example by its checksum.
	ID string
	// Check returns the number of records, or why the file is refused. It may be called again, and should then be cheap.
	Check func() (records int64, err error)
	// Read passes each record to add, and stops at its first error. It may be called twice.
	Read func(add func(Record) error) error
	// Report is called, from any goroutine, for each record that could not be stored.
	Report func(Failure)
}

// SeedResult is the outcome of [Seeder.LoadOnce].
type SeedResult struct {
	Skipped        bool // the cluster has finished loading this file or another
	Stored, Failed int64
}

// Seeder loads seeds and shares the marks. It is safe for concurrent use.
type Seeder struct {
	Self    *member.Self
	Log     *SeedLog
	File    *datafile.Tracker
	Loader  *Loader
	Replica *replica.Replica
	Now     func() int64 // in Unix milliseconds
	Stalled func() error // reports a store that does not respond
	Ready   func() error // reports why the node cannot load yet

	founders atomic.Pointer[[]string]     // the nodes without a cluster that this one has met before it had one
	progress atomic.Pointer[seedProgress] // nil unless the node is storing its file

	// These are for seed_join.go.
	joining      atomic.Pointer[[]ring.Member] // the members of the last ring that was offered to this node
	joinsToLoad  atomic.Bool                   // The node has checked its file, and the cluster that it joins needs it.
	wouldCreate  atomic.Bool                   // The node has been about to create a cluster.
	isUnloadable atomic.Bool                   // The check of its file has failed.
}

// seedRetry is the average pause between attempts to start a load.
const seedRetry = 400 * time.Millisecond

// LoadOnce implements node.Node.LoadOnce.
func (s *Seeder) LoadOnce(ctx context.Context, seed Seed) (SeedResult, error) {
	s.File.Identify(seed.ID)
	if outcome := s.Log.snapshot().outcome(seed.ID); outcome != datafile.Pending {
		s.File.Conclude(outcome) // Clients need not wait for the other members.
	}
	if err := s.prepareJoin(ctx, seed); err != nil {
		return SeedResult{}, err
	}
	for s.Ready() != nil {
		if !sleep.For(ctx, seedPoll) {
			return SeedResult{}, ctx.Err()
		}
	}
	outcome, err := s.awaitTurn(ctx, seed.ID)
	if err != nil {
		return SeedResult{}, err
	}
	if outcome != datafile.Pending {
		s.File.Conclude(outcome)
		return SeedResult{Skipped: outcome != datafile.Empty}, s.record(ctx, s.conclusion(seed.ID, outcome))
	}
	defer s.Log.loading.Store(false)
	defer s.progress.Store(nil)
	return s.load(ctx, seed)
}

// load stores a seed while this node has its turn.
func (s *Seeder) load(ctx context.Context, seed Seed) (SeedResult, error) {
	records, err := seed.Check()
	if err != nil {
		return SeedResult{}, err
	}
	var result SeedResult
	outcome := datafile.Empty
	if records > 0 {
		outcome = datafile.Loaded
		result, err = s.writeSeed(ctx, seed, records)
	}
	if err == nil {
		err = s.finish(ctx, seed.ID, outcome)
	}
	if err == nil {
		s.File.Conclude(outcome)
	}
	return result, err
}

// NoteRestore implements node.Node.NoteRestore. Members that miss the mark get it from a later exchange.
func (s *Seeder) NoteRestore(ctx context.Context, replacesAll bool) error {
	added := s.Log.snapshot().restoration(replacesAll)
	if len(added) == 0 {
		return nil
	}
	if err := s.merge(ctx, added); err != nil {
		return err
	}
	_, err := s.share(ctx)
	return err
}

// awaitTurn waits until this node knows the outcome of a file, or is the only one that is loading. In that case it
// returns datafile.Pending, and the caller must reset Log.loading.
func (s *Seeder) awaitTurn(ctx context.Context, file string) (outcome datafile.Outcome, err error) {
	err = retrySeed(ctx, func() (bool, error) {
		if !s.Log.loading.CompareAndSwap(false, true) {
			return false, nil
		}
		hasTurn := false
		defer func() { s.Log.loading.Store(hasTurn) }()
		round, err := s.share(ctx)
		if err != nil {
			return false, err
		}
		marks := s.Log.snapshot()
		outcome = marks.decide(s.Self.Name, file)
		if !round.complete { // Only the file's own marks are certain then.
			return marks.outcome(file) != datafile.Pending, nil
		}
		if outcome != datafile.Pending {
			return true, nil
		}
		hasTurn = !round.isBusy()
		return hasTurn, nil
	})
	return outcome, err
}

// begin records the start of a load, and finds out whether the cluster is empty.
func (s *Seeder) begin(ctx context.Context, file string) (seedStart, error) {
	if !sleep.For(ctx, time.Millisecond) { // The load's versions must be above those of one that has just ended.
		return seedStart{}, ctx.Err()
	}
	start := seedStart{at: s.Now()}
	begun := seedMark{Started: start.at}
	claim := seedClaim{s.Self.Name, file}
	if err := s.merge(ctx, seedMarks{file: begun, claim.key(): begun}); err != nil {
		return start, err
	}
	before := s.Self.Keeper.State()
	round, err := s.shareWithMajority(ctx)
	after := s.Self.Keeper.State()
	mayHaveEntries := func(name string) bool { return name != s.Self.Name && !round.answers[name].Unused }
	hasMovedData := before.Oldest() != after.Oldest() // The answers could then have missed it.
	start.empty = s.isUnused() && !hasMovedData && !slices.ContainsFunc(member.Names(after), mayHaveEntries)
	return start, err
}

// isUnused reports whether this node's store is new, and has no entry and no trace of one.
func (s *Seeder) isUnused() bool {
	counter, counts := s.Loader.store.(kv.Counter)
	if !counts || !s.Log.isNew || s.Stalled() != nil || counter.Stats(s.Now()).Entries > 0 {
		return false
	}
	threshold, _ := s.Replica.Collected()
	return threshold == 0 && s.Replica.FlushTimes() == replica.FlushTimes{}
}

// claimOwnFile applies rule 2 when the node starts. The claim makes the cluster keep its tombstones while the node is
// still reading the file or waiting for its turn.
func (s *Seeder) claimOwnFile(ctx context.Context) error {
	if _, err := s.shareWithMajority(ctx); err != nil || s.Log.snapshot().hasFinishedFile() {
		return err
	}
	claim := seedClaim{s.Self.Name, s.File.Offer().ID}
	return s.record(ctx, seedMarks{claim.key(): {Started: s.Now()}})
}

// finish records the outcome of a load. The claims of rule 2 are in the same save, so no node sees it without them.
func (s *Seeder) finish(ctx context.Context, file string, outcome datafile.Outcome) error {
	if outcome == datafile.Empty || s.Log.snapshot().hasFinishedFile() {
		return s.record(ctx, s.conclusion(file, outcome))
	}
	round, err := s.shareWithMajority(ctx)
	if err != nil {
		return err
	}
	marks := s.claimsOfOthers(round)
	maps.Copy(marks, s.conclusion(file, outcome))
	return s.record(ctx, marks)
}

func (s *Seeder) conclusion(file string, outcome datafile.Outcome) seedMarks {
	return s.Log.snapshot().conclusion(s.Self.Name, file, outcome, s.Now())
}

// claimsOfOthers returns a claim for each other node that has a file, or may have one.
func (s *Seeder) claimsOfOthers(round seedRound) seedMarks {
	begun := seedMark{Started: s.Now()}
	claimants := s.Log.snapshot().claimants()
	claims := seedMarks{}
	var names []string
	if founders := s.founders.Load(); founders != nil {
		names = slices.Clone(*founders)
	}
	for _, seen := range s.Self.Pool.View().Nodes() {
		names = append(names, seen.Name)
	}
	for _, name := range names {
		switch answer, answered := round.answers[name]; {
		case answer.Offer != nil:
			claims[seedClaim{name, answer.Offer.ID}.key()] = begun
		case !answered && !claimants[name]:
			claims[seedClaim{node: name}.key()] = begun
		}
	}
	return claims
}

// noteFounders fills founders, and returns once this node has a ring. Gossip forgets those nodes when the cluster is
// created, and a small file is loaded before they have joined it.
func (s *Seeder) noteFounders(ctx context.Context) {
	changed, stop := s.Self.Pool.Watch()
	defer stop()
	met := map[string]bool{}
	for s.Self.Keeper.State() == nil {
		for _, seen := range s.Self.Pool.View().Nodes() {
			if seen.Cluster == "" {
				met[seen.Name] = true
			}
		}
		s.founders.Store(new(slices.Collect(maps.Keys(met))))
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// record saves marks on this node and on a majority of the members.
func (s *Seeder) record(ctx context.Context, marks seedMarks) error {
	if len(marks) == 0 {
		return nil
	}
	if err := s.merge(ctx, marks); err != nil {
		return err
	}
	_, err := s.shareWithMajority(ctx)
	return err
}

// merge adds marks to the log, and resolves this node's claim for an unread file.
func (s *Seeder) merge(ctx context.Context, marks seedMarks) error {
	if err := s.Log.merge(ctx, marks); err != nil {
		return err
	}
	return s.Log.merge(ctx, s.Log.snapshot().resolution(s.Self.Name, s.File.Offer()))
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

// seedRound is the outcome of exchanging marks with all nodes that are up.
type seedRound struct {
	answers  map[string]seedAnswer // by name
	complete bool                  // all of them answered, and they include a majority of the members
}

func (r seedRound) isBusy() bool {
	for _, answer := range r.answers {
		if answer.Loading {
			return true
		}
	}
	return false
}

// shareWithMajority repeats share until its round is complete.
func (s *Seeder) shareWithMajority(ctx context.Context) (round seedRound, err error) {
	err = retrySeed(ctx, func() (bool, error) {
		round, err = s.share(ctx)
		return round.complete, err
	})
	return round, err
}

func (s *Seeder) share(ctx context.Context) (seedRound, error) {
	answers, rejected, unreachable := member.AskAll(ctx, s.Self, seedQuestion, s.Log.snapshot())
	allAnswered := unreachable == nil && len(rejected) == 0
	for _, answer := range answers {
		if err := s.merge(ctx, answer.Marks); err != nil {
			return seedRound{}, err
		}
	}
	members := member.Names(s.Self.Keeper.State())
	reached := 0
	for _, name := range members {
		if answers[name].Saved || name == s.Self.Name {
			reached++
		}
	}
	return seedRound{answers: answers, complete: allAnswered && reached >= quorum.Majority(len(members))}, nil
}

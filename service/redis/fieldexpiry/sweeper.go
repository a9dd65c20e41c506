// Package fieldexpiry frees the space of expired hash fields. Commands hide such fields themselves.
// Client-side caches learn of them from their removal, or from overdue.go if that is late.
//
// Each node learns of its replicas' hashes from the writes to its store, and from a scan after it starts.
// A store with summaries has an index of such hashes, so that scan reads no other keys.
// When a field is due, the hash's coordinator removes it with an ordinary update. The other replicas
// wait their turn, in case that node has missed a write.
package fieldexpiry

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/storescan"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

const (
	tick    = 100 * time.Millisecond
	timeout = 10 * time.Second
	// batchKeys is the number of hashes that are updated together.
	batchKeys = 64
	// Scans take one part in scanOneIn of the time.
	scanOneIn = 10

	// In milliseconds:
	turnDelay    = 5000   // between the turns of two replicas
	recheckDelay = 1000   // after an attempt, by when the local store should show it
	rescanDelay  = 10_000 // after a failed scan
	passedLag    = 2000   // of Substrate.Passed, unless the clocks have jumped
)

// Node performs operations as a client would; see [node.Node].
type Node interface {
	DoAll(ctx context.Context, ops []kv.Op) []node.Reply
	Ring() *ring.Ring
}

// Substrate is the node's own state; see [node.Substrate].
type Substrate interface {
	Peek(ctx context.Context, key []byte) (kv.Entry, error)
	Now() int64
	Passed() int64
	Name() string
	Replicas(key []byte) []string
}

type timer = storescan.Timer[struct{}]

// Sweeper is one node's part. It is safe for concurrent use.
type Sweeper struct {
	// Notifications, unless it is nil, gets the keyspace events of removals. It must be set before Run.
	Notifications *notify.Bus
	// Overdue, unless it is nil, is called about once a second for each stored key that has an expired field
	// whose removal is late. It must not block, and must be set before the first write.
	Overdue func(key []byte)

	node      Node
	local     Substrate
	store     kv.Scanner        // nil if the store cannot be scanned
	summaries derived.Summaries // nil if the store keeps none
	schedule  *storescan.Schedule[struct{}]
	overdue   *storescan.Schedule[struct{}]

	// Only for Run:
	task      *task.Task
	unscanned []int // partitions
	scanner   storescan.Scanner
}

// New returns the sweeper of a store with a number of partitions. Its two schedules each take at most about
// scheduleBytes.
func New(n Node, local Substrate, store kv.Store, partitions, scheduleBytes int) *Sweeper {
	scannable, _ := store.(kv.Scanner)
	return &Sweeper{
		node:      n,
		local:     local,
		store:     scannable,
		summaries: derived.SummariesOf(store),
		schedule:  storescan.NewSchedule[struct{}](scheduleBytes, partitions),
		overdue:   storescan.NewSchedule[struct{}](scheduleBytes, partitions),
		scanner:   storescan.Scanner{OneIn: scanOneIn, Burst: tick / scanOneIn},
	}
}

// Observe tells the sweeper of writes to the store; see [node.Node.ObserveStore].
func (s *Sweeper) Observe(entries []kv.Entry) {
	for i := range entries {
		s.note(&entries[i])
	}
}

// note schedules a stored entry if it has field TTLs.
func (s *Sweeper) note(e *kv.Entry) {
	at := dueTime(e)
	if at == 0 {
		return
	}
	now := s.local.Now()
	s.schedule.Add(e.Key, timer{At: at}, now)
	if s.Overdue != nil {
		s.overdue.Add(e.Key, timer{At: at + overdueAfter}, now)
	}
}

// dueTime returns when a stored entry will have a field to remove, or 0.
func dueTime(stored *kv.Entry) int64 {
	if stored.Deleted || collection.TypeOf(stored.ContentType) == collection.String {
		return 0
	}
	e := *stored
	if c, claimed := claim.Parse(&e); claimed {
		e = c.Entry
	}
	claim.Unwrap(&e)
	// An import builds its hash under an internal key, which must keep its version.
	if at := collection.FirstFieldExpiry(&e); at != 0 && e.Live(at) && namespace.Of(e.Key) != namespace.Internal {
		return at
	}
	return 0
}

// now holds back after the clocks have jumped, as the removal of expired keys does.
func (s *Sweeper) now() int64 { return min(s.local.Now(), s.local.Passed()+passedLag) }

// Run sweeps until ctx is cancelled.
func (s *Sweeper) Run(ctx context.Context) error {
	s.task = task.New(ctx, nil, task.Spec{Name: "removing expired hash fields", Impact: task.Warns, PerItem: true})
	var reporting sync.WaitGroup
	defer reporting.Wait()
	reporting.Go(func() { s.reportOverdue(ctx) })
	for wait := tick; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
		}
		if s.node.Ring() == nil {
			continue
		}
		s.scan(ctx)
		began := time.Now()
		more := false
		for batch := range slices.Chunk(s.schedule.TakeKeys(s.now()), batchKeys) {
			if ctx.Err() == nil && s.reclaim(ctx, batch) {
				more = true
			}
		}
		wait = sleep.Aligned(tick)
		if more {
			wait = min(tick, time.Millisecond+time.Since(began)/2) // leaves time to clients
		}
	}
}

// scan continues to read the partitions in which a schedule may lack a key that is due.
func (s *Sweeper) scan(ctx context.Context) {
	if s.store == nil {
		return
	}
	if len(s.unscanned) == 0 {
		now := s.now()
		due := append(s.schedule.TakeScans(0, now), s.overdue.TakeScans(0, now)...)
		slices.Sort(due)
		s.unscanned = s.scanner.Survey(ctx, s.store, slices.Compact(due))
	}
	s.unscanned = s.scanner.Step(ctx, s.unscanned, func(partition int) {
		err := s.read(ctx, partition, func(e *kv.Entry) bool {
			s.note(e)
			return ctx.Err() == nil
		})
		if err != nil {
			s.task.Report(err)
			s.schedule.Rescan(s.now()+rescanDelay, partition)
		}
	})
}

// read visits at least those entries of a partition that have field TTLs.
func (s *Sweeper) read(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	stored, built := derived.AwaitSummary(ctx, s.summaries, partition)
	if built && stored.Timed == 0 {
		return nil
	}
	if built {
		if err := s.summaries.Timed(ctx, partition, visit); !errors.Is(err, derived.ErrNotBuilt) {
			return err
		}
	}
	return s.store.Scan(ctx, partition, nil, visit)
}

// reclaim updates the hashes whose turn it is, schedules the others again, and reports whether any has
// expired fields left.
func (s *Sweeper) reclaim(ctx context.Context, batch []storescan.Due[struct{}]) (more bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var ops []kv.Op
	now := s.now()
	for _, due := range batch {
		if at := s.turn(ctx, due.Key, now); at > now {
			s.schedule.Add(due.Key, timer{At: at}, now)
		} else if at != 0 {
			ops = append(ops, command.Reclaim(due.Key))
		}
	}
	if len(ops) == 0 {
		return false
	}
	replies := s.node.DoAll(ctx, ops)
	s.Notifications.Report(ops, func(i int) *kv.Result { return &replies[i].Result })
	for i, reply := range replies {
		at := s.now() + recheckDelay
		if command.ReclaimsMore(&reply.Result) {
			at = now
			more = true
		} else if reply.Err != nil {
			s.task.Report(reply.Err)
			at += turnDelay
		}
		s.schedule.Add(ops[i].Key, timer{At: at}, now)
	}
	return more
}

// turn returns when this node should update a key, or 0 if its store shows no need.
func (s *Sweeper) turn(ctx context.Context, key []byte, now int64) int64 {
	e, err := s.local.Peek(ctx, key)
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		s.task.Report(err)
		return now + turnDelay
	}
	at := dueTime(&e)
	if err != nil || at == 0 || !e.Live(now) {
		return 0
	}
	rank := slices.Index(s.local.Replicas(key), s.local.Name())
	if rank < 0 { // it is about to become a replica, or to drop the key
		return max(at, now) + 2*turnDelay
	}
	return at + int64(rank)*turnDelay
}

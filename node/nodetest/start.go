package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// This file constructs nodes, and wraps their stores to inject faults.

// newProgram sets l.node, and returns the program that runs it.
func (c *Cluster) newProgram(ctx context.Context, l *life) (program, error) {
	cfg := node.Config{
		Name:         l.name,
		Boot:         l.boot,
		Ring:         topology.Config{Partitions: c.opts.Partitions, ReplaceAfter: c.opts.ReplaceAfter, ForgetAfter: c.opts.forgetAfter},
		IgnoreSpace:  c.machineOf(l.name).ignoreSpace,
		TransferRate: c.opts.TransferRate,
		RepairEvery:  c.opts.RepairEvery,
		Grace:        c.opts.durations(),
		OutageGrace:  c.opts.OutageGrace,
		Timeout:      c.opts.Timeout,
		Wall:         c.Clock(l.name).Now,
		Functions:    c.opts.Functions,
		Dial:         l.host.Dial,
	}
	ctx = gcrule.Disable(ctx, c.opts.disabled)
	ctx = distance.WithParallelism(ctx, c.opts.parallelism)
	if c.opts.assemble != nil {
		return c.opts.assemble(ctx, l, cfg)
	}
	return c.newBareNode(ctx, l, cfg)
}

// heldGraces is how many times Options.Grace tombstones are kept at most.
const heldGraces = 8

// durations returns the periods of tombstone collection that go with o.Grace.
func (o *Options) durations() retention.Durations {
	if o.Grace == 0 {
		return retention.Defaults()
	}
	least := skew.MinGrace
	if o.Grace <= least {
		least = o.Grace / 2
	}
	third := (o.Grace - least) / 3
	return retention.Durations{
		Min:          least,
		Short:        least + third,
		ExportMargin: least + 2*third,
		Normal:       o.Grace,
		Max:          heldGraces * o.Grace,
		Watch:        heldGraces * o.Grace,
		RestoreHold:  o.Grace,
	}
}

// facts returns the metadata that a node gossips when it starts.
func (c *Cluster) facts(l *life) membership.NodeMeta {
	m := c.machineOf(l.name)
	kind := storekind.Persistent
	if c.opts.Forgetful {
		kind = storekind.Memory
	}
	return membership.NodeMeta{
		Boot: l.boot, Peer: Addr(l.name), HTTP: "http." + l.name, Store: uint8(kind),
		Founding: l.name == c.founder, Lasts: !c.opts.Forgetful, Weight: max(1, m.weight), Zone: m.zone, Software: "nodetest",
	}
}

// errorNames maps errors to the names that ErrorText returns. The first match wins.
var errorNames = []struct {
	err  error
	text string
}{
	{ErrGone, "not running"},
	{errCrashed, "crashed"},
	{node.ErrNotReady, "not ready"},
	{kv.ErrPrecondition, "precondition failed"},
	{kv.ErrConflict, "conflict"},
	{kv.ErrFull, "full"},
	{peer.ErrOverloaded, "overloaded"},
	{peer.ErrUnavailable, "unavailable"},
	{context.DeadlineExceeded, "timeout"},
	{node.ErrRemoved, "removed"},
	{node.ErrTooFew, "too few"},
	{kv.ErrNotFound, "not found"},
}

// NotApplied reports whether err guarantees that the operation did not change its key.
func NotApplied(err error) bool {
	return slices.ContainsFunc([]error{ErrGone, node.ErrNotReady, peer.ErrNotSent, kv.ErrPrecondition, kv.ErrConflict, kv.ErrFull}, func(certain error) bool {
		return errors.Is(err, certain)
	})
}

// store wraps a memory store for one process of a node, and injects faults. The memory store survives restarts.
type store struct {
	*memorykv.Store
	name  string // the node's name
	trace *simnet.Trace
	lasts bool
	disk  *disk        // nil unless Options.damages is set
	fail  func() error // see Cluster.FailStore

	index derived.Index // It is nil if the store has none.

	summaries derived.Summaries // nil unless Options.summaries is set

	observer kv.Observer // It may be nil.

	capacity func() int64 // see machine
	// metaNames has the names of the metadata that the node has looked for, which a copy of the store must include.
	metaNames sync.Map

	hanging func() *hang  // see Cluster.Hang
	gone    chan struct{} // closed by kill
	syncs   time.Duration // see Options.syncTime
	shares  int           // see Options.shares
	// nonBlocking is Options.nonBlocking.
	nonBlocking bool
	// saveTime is Cluster.saveTime, and saveDelay is how many nanoseconds this store adds to it.
	saveTime  *atomic.Int64
	saveDelay atomic.Int64
	// applyTime is how many nanoseconds each write takes before it is stored.
	applyTime atomic.Int64
	// batches counts the writes, each of which would be an fsync.
	batches atomic.Int64
	// applied is Options.applied.
	applied func(name string, key []byte)
	// beforeCall, unless it is nil, runs once, before the next read or write.
	beforeCall atomic.Pointer[func()]

	mu   sync.RWMutex // guards dead; read-locked during each write
	dead bool
}

var (
	_ kv.NonBlocker        = (*store)(nil)
	_ kv.Durable           = (*store)(nil)
	_ kv.RangeScanner      = (*store)(nil)
	_ ability.CachedGetter = (*store)(nil)
	_ ability.FullChecker  = (*store)(nil)
)

// NonBlocking implements [kv.NonBlocker].
func (s *store) NonBlocking() bool { return s.nonBlocking }

// kill waits for the writes in progress, and makes all later calls fail.
func (s *store) kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dead {
		close(s.gone)
	}
	s.dead = true
}

// alive blocks while reads hang, and returns kv.ErrClosed if the process was killed.
func (s *store) alive() error {
	return s.unlessDead(true, func() error { return nil })
}

// unlessDead runs a read or a write once the store does not hang, unless it was killed.
func (s *store) unlessDead(reads bool, do func() error) error {
	if hook := s.beforeCall.Swap(nil); hook != nil {
		(*hook)()
	}
	if err := s.pass(reads); err != nil {
		return err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.dead {
		return kv.ErrClosed
	}
	return do()
}

// SkipsSyncs implements ability.SyncSkipper. A crash loses no such write here.
func (s *store) SkipsSyncs() {}

// Durable implements kv.Durable.
func (s *store) Durable() bool { return s.lasts }

// Get implements kv.Store.
func (s *store) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	if err := s.alive(); err != nil {
		return kv.Entry{}, err
	}
	e, err := s.Store.Get(ctx, key, dst)
	if closed := s.gate().CheckKey(ctx, key); closed != nil { // The gate closes before entries are removed.
		return kv.Entry{}, closed
	}
	return e, err
}

// GetCached imitates a lookup in the disk store's cache. Half of all keys count as cached, so that tests cover
// both hits and misses.
func (s *store) GetCached(key, dst []byte) (kv.Entry, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	h := s.hanging()
	readsHang := h != nil && h.reads
	if s.dead || readsHang || kv.Partition(key, 2) == 0 {
		return kv.Entry{}, false
	}
	e, err := s.Store.Get(context.Background(), key, dst)
	return e, err == nil && s.gate().CheckKey(context.Background(), key) == nil
}

// GetCachedVersion returns a cached entry without its value.
func (s *store) GetCachedVersion(key []byte) (kv.Entry, bool) {
	e, found := s.GetCached(key, nil)
	if h := s.hanging(); h != nil && h.onlyValues {
		var err error
		e, err = s.Store.Get(context.Background(), key, nil)
		found = err == nil
	}
	e.Value = nil
	return e, found
}

// Apply implements kv.Store.
func (s *store) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if s.shares > 1 && len(entries) > 1 {
		return s.applyInShares(ctx, entries, done)
	}
	return s.applyBatch(ctx, entries, done)
}

// applyBatch stores entries as a whole.
func (s *store) applyBatch(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	s.batches.Add(1)
	time.Sleep(time.Duration(s.applyTime.Load()))
	if !ability.IsWithoutSync(ctx) {
		s.awaitSync()
		defer s.awaitSync()
	}
	return s.unlessDead(false, func() error {
		err := s.fail()
		fitsHeadroom := errors.Is(err, errOnlyHeadroom) && sizing.HeadroomAllowed(ctx)
		exempt := errors.Is(err, errNoMarks) || fitsHeadroom
		if err != nil && !exempt {
			return err
		}
		err = s.applyOpen(ctx, entries, done)
		s.reportApplied(entries, done, err)
		if s.trace.Printing() {
			for i := range entries {
				e := &entries[i]
				s.trace.Event("store of %s: %q at %v: type %q, %d bytes, deleted=%t, error=%v", s.name, e.Key, e.Version, e.ContentType, len(e.Value), e.Deleted, err)
			}
		}
		return err
	})
}

// awaitSync simulates half the latency of a sync, and is called before and after each write. A crash during the
// first half loses the write, and a crash during the second loses its acknowledgment.
func (s *store) awaitSync() {
	if s.syncs > 0 {
		time.Sleep(rand.N(s.syncs / 2))
	}
}

// Full returns an error if the store is full, either really or through Cluster.FailStore.
func (s *store) Full() error {
	if err := s.fail(); errors.Is(err, kv.ErrFull) {
		return err
	}
	return s.Store.Full()
}

// Purge implements kv.Purger.
func (s *store) Purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	return s.unlessDead(false, func() error {
		clear(purged)
		for _, ref := range refs {
			if err := s.gate().CheckKey(ctx, ref.Key); err != nil {
				return err
			}
		}
		return s.Store.Purge(ctx, refs, purged)
	})
}

// ScanRange implements kv.RangeScanner.
func (s *store) ScanRange(ctx context.Context, partition int, from, end []byte, visit func(*kv.Entry) bool) error {
	return s.Scan(ctx, partition, from, func(e *kv.Entry) bool { return kv.Before(e.Key, end) && visit(e) })
}

// Scan implements kv.Scanner.
func (s *store) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	err := cmp.Or(s.alive(), s.gate().Check(ctx, partition))
	if err != nil {
		return err
	}
	scanned := s.Store.Scan(ctx, partition, from, func(e *kv.Entry) bool {
		err = s.alive()
		return err == nil && visit(e)
	})
	return errors.Join(scanned, err, s.gate().Check(ctx, partition))
}

// Expire implements kv.Expirer.
func (s *store) Expire(ctx context.Context, now int64, budget int) (n int, err error) {
	err = s.unlessDead(false, func() error {
		n, err = s.Store.Expire(ctx, now, budget)
		return err
	})
	return n, err
}

// LoadMeta implements kv.Metadata.
func (s *store) LoadMeta(ctx context.Context, name string) ([]byte, error) {
	if err := s.alive(); err != nil {
		return nil, err
	}
	s.metaNames.Store(name, true)
	return s.Store.LoadMeta(ctx, name)
}

// SaveMeta implements kv.Metadata.
func (s *store) SaveMeta(ctx context.Context, name string, data []byte) error {
	time.Sleep(time.Duration(s.saveTime.Load() + s.saveDelay.Load()))
	s.awaitSync()
	defer s.awaitSync()
	return s.unlessDead(false, func() error {
		if err := s.fail(); errors.Is(err, ErrBrimful) || (errors.Is(err, errNoMarks) && name == "marks") {
			return err
		}
		return s.Store.SaveMeta(ctx, name, data)
	})
}

// Close implements kv.Store. The data is kept for the node's next process.
func (s *store) Close() error {
	s.kill()
	return nil
}

// errNoMarks makes [Cluster.FailStore] simulate a store that works, but cannot save its marks.
var errNoMarks = errors.New("the marks cannot be saved")

// errOnlyHeadroom makes [Cluster.FailStore] simulate a full store that still has its headroom.
var errOnlyHeadroom = fmt.Errorf("%w: only the headroom is left", kv.ErrFull)

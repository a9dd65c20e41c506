// Package bulk stores a stream of records with bounded memory:
//
//  1. Records collect in a window for their owner. Each owner has two: one fills while the other is stored.
//  2. A window is sorted by partition and stored in batches. A batch then touches few partitions, so its
//     replicas seldom wait for memory or disk.
//  3. Large windows take memory from a shared budget. A load that gets none uses windows of one batch.
//  4. Records that fail during a short outage are sent again if that is safe (resend.go).
//  5. Batches are small while the cluster has other clients (clients.go).
//  6. With enough CPUs, an owner has several streams, each with its own windows (streams.go).
//  7. Records that exceed a window have a limit for each owner, whatever its number of streams (oversize.go).
//
// A [Seeder] loads the files of --data in that way.
package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/winddown"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/activity"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// The limits of a batch, and how long a window waits to be filled.
const (
	batchBytes    = 256 << 10
	batchRecords  = 1000
	flushInterval = 200 * time.Millisecond
)

// loadSizes holds the limits of one load.
type loadSizes struct {
	batch   int   // records
	windows int64 // bytes, for all owners together
}

// A store on disk needs fewer syncs for larger batches, and gains more from sorting.
var (
	leastLoad = loadSizes{batch: batchRecords}
	usualLoad = loadSizes{batch: batchRecords, windows: 8 << 20}
	diskLoad  = loadSizes{batch: 4 * batchRecords, windows: 32 << 20}
)

// ErrContinued is documented in package node.
var ErrContinued = errors.New("the record continues in another load")

// Record is one record of a bulk load.
type Record struct {
	Line        int64 // its position in the input, for reports
	Key, Value  []byte
	ContentType string
	Expires     int64 // the expiry time, as in kv.Entry
	Need        int   // the consistency level, as in kv.Op
	Create      bool  // skip the record if its key exists
	// Version is the version that the record had when it was exported. With Create, the record keeps it if that
	// is safe. If Version is zero, the record gets a new one.
	Version kv.Version
	// Store is set instead of Value for a large collection. It writes the record if cond is nil or is
	// satisfied. It may be called only until the next record is read.
	Store func(ctx context.Context, cond *kv.Condition) error
}

// Failure is a record that may not have been stored.
type Failure struct {
	Line     int64 // its position in the input
	Err      error
	Answered int       // replicas that stored it anyway
	Until    time.Time // the deadline until which it may still take effect, if it was sent
}

// Writer is the node's request path.
type Writer interface {
	// Ring returns the ring that is read, or member.ErrNotReady.
	Ring() (*ring.Ring, error)
	// WriteBatch runs writes without tickets and fills results. After an error, none has run.
	WriteBatch(ctx context.Context, ops []kv.Op, results []kv.Result) error
	// NotifyStored sends the keyspace notifications of a write that has taken effect although WriteBatch has failed.
	NotifyStored(op *kv.Op)
	// Reading returns a Version.Time that is at least that of every write which this node has acknowledged, and
	// below that of every plain write which it sends afterward.
	Reading() uint64
	// MajorityUp reports whether gossip shows a majority of a key's replicas.
	MajorityUp(key []byte) bool
	// PromiseFloor returns the highest Version.Time below which a member that answers may refuse entries.
	PromiseFloor(ctx context.Context) uint64
	// DoAll runs operations as a client would.
	DoAll(ctx context.Context, ops []kv.Op) []kv.Result
	// ClientCounters returns, for each node, a function that reads its count of clients' requests.
	ClientCounters(ctx context.Context) map[string]func() (int64, error)
}

// Loader starts loads. It is safe for concurrent use.
type Loader struct {
	self    *member.Self
	writer  Writer
	store   kv.Store
	windows *budget.Budget
	clients activity.Detector
}

// NewLoader returns a Loader whose loads share some bytes of memory, or a default amount for 0.
func NewLoader(self *member.Self, writer Writer, store kv.Store, memory int64) *Loader {
	return &Loader{self: self, writer: writer, store: store, windows: budget.New(cmp.Or(memory, 2*diskLoad.windows))}
}

// MemoryUsed returns the bytes that open loads have reserved.
func (ld *Loader) MemoryUsed() int64 { return ld.windows.Used() }

// reserveWindows returns the limits of a new load, which must release their memory.
func (ld *Loader) reserveWindows() loadSizes {
	take := func(s loadSizes) bool { return s.windows <= ld.windows.Size() && ld.windows.TryAcquire(s.windows) }
	switch durable, ok := ld.store.(kv.Durable); {
	case ok && durable.Durable() && take(diskLoad):
		return diskLoad
	case take(usualLoad):
		return usualLoad
	}
	return leastLoad
}

// Load is a bulk load in progress. It stores the records of a key in order, with bounded memory.
// Call Add and Close from one goroutine; the counters are safe for concurrent use.
type Load struct {
	stored, failed, existing atomic.Int64 // records so far

	loader *Loader
	ctx    context.Context
	wanted context.Context // When it ends, the records that have not been sent are dropped; see package winddown.
	report func(Failure)
	pause  *pauseDetector
	sizes  loadSizes

	announcement announcement
	exhausted    atomic.Bool // A batch has used up its retries.
	sampled      atomic.Bool // The nodes have been asked whether they have clients.

	mu      sync.Mutex // guards what follows
	ring    *ring.Ring
	most    int           // bytes of a window
	streams int           // for each owner
	queues  []*ownerQueue // those of each member of ring, in turn

	workers sync.WaitGroup
	stop    context.CancelFunc // stops the flusher, the pause detector and watchClients
}

// ownerQueue carries the records of one stream to their owner.
type ownerQueue struct {
	filling  *window
	full     chan *window   // to its worker
	free     chan *window   // holds the other window while the worker is idle
	oversize *oversizeLimit // shared by the owner's streams
}

// Start begins a load. It calls report, from any goroutine, for each record that fails.
func (ld *Loader) Start(ctx context.Context, report func(Failure)) *Load {
	l := &Load{loader: ld, ctx: ctx, wanted: winddown.Signal(ctx), report: report, pause: newPauseDetector(), sizes: ld.reserveWindows()}
	flushing, stop := context.WithCancel(ctx)
	l.stop = stop
	l.workers.Go(func() { l.pause.run(flushing) })
	l.workers.Go(func() { l.flushRegularly(flushing) })
	l.workers.Go(func() { l.watchClients(flushing) })
	return l
}

// Add queues a copy of a record, and blocks if the node that owns its key cannot keep up. It fails with
// member.ErrNotReady, ctx's error, or peer.ErrLate after a long pause of this process. Every accepted record is
// eventually counted as stored, failed or existing, unless it ends with [ErrContinued].
func (l *Load) Add(record Record) error {
	if err := l.check(); err != nil {
		return err
	}
	if record.Store != nil {
		l.storeLarge(&record)
		return nil
	}
	if !record.Version.IsZero() && !l.mayBackdate(record.Version) {
		record.Version = kv.Version{}
	}
	return l.enqueue(&record)
}

// check returns an error if the load takes no more records.
func (l *Load) check() error {
	if err := l.interruption(); err != nil {
		return err
	}
	if l.pause.seen.Load() { // write checks the clock
		return peer.Late(l.loader.self.Name)
	}
	return nil
}

// enqueue copies a record to its owner's window.
func (l *Load) enqueue(record *Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, err := l.loader.writer.Ring()
	if err != nil {
		return err
	}
	if r != l.ring {
		l.follow(r)
	}
	p := r.Partition(record.Key)
	q := l.queues[r.Replicas(p)[0]*l.streams+p%l.streams]
	feedsIdleStream := l.streams > 1 && len(q.filling.data) >= batchBytes && len(q.free) > 0
	if feedsIdleStream || !q.filling.fits(record, l.most) {
		q.send()
	}
	size := sizeInWindow(record)
	if size <= l.most {
		q.filling.add(p, record, l.most)
		return nil
	}
	q.oversize.acquire(q.filling, size)
	q.filling.add(p, record, l.most)
	q.sendIfIdle()
	return nil
}

// drain waits until all records so far are decided.
func (l *Load) drain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.finish()
	l.ring = nil // the next Add makes new queues
}

// storeLarge calls a record's Store after all earlier records are decided.
func (l *Load) storeLarge(record *Record) {
	l.drain()
	if l.wanted.Err() != nil {
		return
	}
	var cond *kv.Condition
	if record.Create {
		cond = &kv.Condition{NoneMatchAny: true}
	}
	switch err := record.Store(l.ctx, cond); {
	case err == nil:
		l.stored.Add(1)
	case errors.Is(err, kv.ErrPrecondition):
		l.existing.Add(1)
	case !errors.Is(err, ErrContinued):
		l.fail(Failure{Line: record.Line, Err: err})
	}
}

// Stored returns how many records have been acknowledged so far.
func (l *Load) Stored() int64 { return l.stored.Load() }

// Failed returns how many records have been reported as failed so far.
func (l *Load) Failed() int64 { return l.failed.Load() }

// Existing returns how many records with Create have been skipped so far.
func (l *Load) Existing() int64 { return l.existing.Load() }

// Close waits until every record has been processed. It fails only if the load's context is done.
func (l *Load) Close() error {
	l.mu.Lock()
	l.finish()
	l.mu.Unlock()
	l.stop() // not earlier, or slow last windows would look like a pause
	l.workers.Wait()
	l.announceEnd()
	l.loader.windows.Release(l.sizes.windows)
	l.sizes.windows = 0
	return l.interruption()
}

// interruption returns an error if the load was cancelled or is winding down.
func (l *Load) interruption() error {
	if err := cmp.Or(l.ctx.Err(), l.wanted.Err()); err != nil {
		return fmt.Errorf("bulk load: %w", err)
	}
	return nil
}

// follow creates the queues for a ring. It drains the old ones first, to keep each key's records in
// order. mu is held.
func (l *Load) follow(r *ring.Ring) {
	l.finish()
	l.ring = r
	l.streams = l.streamsFor(len(r.Members()))
	windowsPerOwner := 2 * l.streams
	l.most = max(batchBytes, int(l.sizes.windows)/(windowsPerOwner*len(r.Members())))
	for _, owner := range r.Members() {
		inFlight := semaphore.NewWeighted(ownerBytes)
		oversize := newOversizeLimit(windowsPerOwner * l.most)
		for range l.streams {
			oversize.queues = append(oversize.queues, l.open(owner.Name, &turns{inFlight: inFlight}, oversize))
		}
		l.queues = append(l.queues, oversize.queues...)
	}
}

// open starts a stream's queue and its worker.
func (l *Load) open(owner string, turns *turns, oversize *oversizeLimit) *ownerQueue {
	q := &ownerQueue{filling: new(window), full: make(chan *window), free: make(chan *window, 1), oversize: oversize}
	q.free <- new(window)
	l.workers.Go(func() {
		s := sender{load: l}
		var b batch
		for w := range q.full {
			w.sort()
			for limits := l.nextBatch(owner); w.take(&b, limits); limits = l.nextBatch(owner) {
				turns.run(max(limits.bytes, b.bytes), func() { s.store(&b) })
			}
			oversize.release(w)
			q.free <- w
		}
		s.awaitAbandoned()
	})
	return q
}

// finish sends the partial windows, and closes the queues once they are stored. mu is held.
func (l *Load) finish() {
	for _, q := range l.queues {
		q.send()
		close(q.full)
	}
	for _, q := range l.queues {
		<-q.free
	}
	l.queues = nil
}

// send passes the filling window to the worker, once that is idle. The load's mu is held.
func (q *ownerQueue) send() {
	if !q.filling.empty() {
		next := <-q.free
		q.full <- q.filling
		q.filling = next
	}
}

// sendIfIdle passes the filling window to the worker, unless that is busy. The load's mu is held.
func (q *ownerQueue) sendIfIdle() {
	if len(q.free) > 0 {
		q.send()
	}
}

// write sends operations once, and fills their results.
func (l *Load) write(ops []kv.Op, results []kv.Result) attempt {
	if err := l.ctx.Err(); err != nil {
		kv.FailAll(results, peer.NotSent(fmt.Errorf("bulk load: %w", err)))
		return attempt{}
	}
	reading := l.loader.writer.Reading()
	ctx, cancel := context.WithTimeout(l.ctx, l.loader.self.Timeout)
	defer cancel()
	err := peer.Late(l.loader.self.Name)
	if !l.pause.paused() { // checked after the deadline is set, so a later pause exceeds that
		err = l.loader.writer.WriteBatch(ctx, ops, results)
	}
	if err != nil {
		kv.FailAll(results, err)
	}
	deadline, _ := ctx.Deadline()
	return attempt{reading: reading, deadline: deadline}
}

func (l *Load) fail(f Failure) {
	l.failed.Add(1)
	l.report(f)
}

// flushRegularly sends partial windows, so that slow input is stored promptly.
func (l *Load) flushRegularly(ctx context.Context) {
	for sleep.For(ctx, flushInterval) {
		if !l.mu.TryLock() {
			continue // Add is running
		}
		for _, q := range l.queues {
			q.sendIfIdle()
		}
		l.mu.Unlock()
	}
}

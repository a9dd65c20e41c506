package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// How a bulk load travels:
//
//  1. Records gather in a [window] for their owner. Each owner has two: one fills while the other
//     is stored.
//  2. A window is sorted by partition, and stored batch by batch. So a batch has many records of few
//     partitions. Its replicas find them side by side in their indexes, and seldom wait for memory
//     or for the disk.
//  3. Large windows take memory from Node.windows. A load that gets none has windows of one batch.
const (
	batchBytes    = 256 << 10
	flushInterval = 200 * time.Millisecond // after which a window goes unfilled
)

// loadSizes is how large the parts of a load are.
type loadSizes struct {
	batch   int   // records
	windows int64 // bytes, of all owners together
}

// A store on disk takes larger batches with fewer syncs, and gains more by sorting.
var (
	leastLoad = loadSizes{batch: 1000}
	usualLoad = loadSizes{batch: 1000, windows: 8 << 20}
	diskLoad  = loadSizes{batch: 4000, windows: 32 << 20}
)

// reserveWindows returns the sizes of a new load, which gives their windows back to n.windows.
func (n *Node) reserveWindows() loadSizes {
	take := func(s loadSizes) bool { return s.windows <= n.windows.Size() && n.windows.TryAcquire(s.windows) }
	switch durable, ok := n.store.(kv.Durable); {
	case ok && durable.Durable() && take(diskLoad):
		return diskLoad
	case take(usualLoad):
		return usualLoad
	}
	return leastLoad
}

// Load is a bulk load under way. Add and Close are for one goroutine, the
// counts for any.
//
// Records of one key are stored in the order they were added. Memory stays
// flat: Add waits for the owner it adds for.
type Load struct {
	node   *Node
	ctx    context.Context
	report func(Failure)
	still  *standstill
	sizes  loadSizes

	stored, failed, existing atomic.Int64

	mu     sync.Mutex // guards what follows; the flusher takes it too
	state  *topology.State
	most   int           // bytes of a window
	queues []*ownerQueue // by the owner's index in the ring that state reads

	workers sync.WaitGroup
	stop    context.CancelFunc // ends the flusher, and the signs of life
}

// ownerQueue is the way of a load's records to one owner.
type ownerQueue struct {
	filling *window
	full    chan *window // to its worker
	free    chan *window // has the other window while the worker is idle
}

// ErrContinued is returned by a [Record.Store] that a later load will finish. It is not counted.
var ErrContinued = errors.New("the record continues in another load")

// Failure is a record of which it is not known that it was stored.
type Failure struct {
	Line     int64 // its number in the input
	Err      error
	Answered int       // the replicas that have taken it all the same
	Until    time.Time // how long it may still be begun, where it was sent
}

// Load begins a bulk load. Records that could not be stored are reported, from any
// goroutine. When ctx ends, what is not yet stored fails.
func (n *Node) Load(ctx context.Context, report func(Failure)) *Load {
	l := &Load{node: n, ctx: ctx, report: report, still: newStandstill(), sizes: n.reserveWindows()}
	flushing, stop := context.WithCancel(ctx)
	l.stop = stop
	l.workers.Go(func() { l.still.run(flushing) })
	l.workers.Go(func() { l.flushRegularly(flushing) })
	return l
}

// Stored returns how many records their owners have acknowledged so far.
func (l *Load) Stored() int64 { return l.stored.Load() }

// Failed returns how many records were reported as not stored so far.
func (l *Load) Failed() int64 { return l.failed.Load() }

// Existing returns how many records to Create were left out so far, for their keys had values.
func (l *Load) Existing() int64 { return l.existing.Load() }

// Add takes a record, copying its bytes, and waits where its owner is behind.
// Its error is ErrNotReady, ctx's or, after a standstill of this process, peer.ErrLate;
// then the record was not taken. Whatever happens to a record that was taken is counted
// and reported.
func (l *Load) Add(record Record) error {
	if err := l.ctx.Err(); err != nil {
		return fmt.Errorf("bulk load: %w", err)
	}
	if l.still.met.Load() { // store looks at the clock
		return peer.Late(l.node.cfg.Name)
	}
	if record.Store != nil {
		l.storeLarge(&record)
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s, err := l.node.state()
	if err != nil {
		return err
	}
	if s != l.state {
		l.follow(s)
	}
	p := s.Read.Partition(record.Key)
	q := l.queues[s.Read.Replicas(p)[0]]
	if !q.filling.fits(&record, l.most) {
		q.send()
	}
	q.filling.add(p, &record, l.most)
	return nil
}

// storeLarge calls a record's Store after all earlier records are decided.
func (l *Load) storeLarge(record *Record) {
	l.mu.Lock()
	l.finish()
	l.state = nil // the next Add makes new queues
	l.mu.Unlock()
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

// Close waits until every record is decided. Its error is ctx's.
func (l *Load) Close() error {
	l.mu.Lock()
	l.finish()
	l.mu.Unlock()
	l.stop() // only now, or last windows that take long would look like a standstill
	l.workers.Wait()
	l.node.windows.Release(l.sizes.windows)
	l.sizes.windows = 0
	if err := l.ctx.Err(); err != nil {
		return fmt.Errorf("bulk load: %w", err)
	}
	return nil
}

// follow makes queues for the ring's members. Under an older ring everything
// is stored first, so that a key's records cannot overtake each other. mu is
// held.
func (l *Load) follow(s *topology.State) {
	same := l.state != nil && l.state.Read == s.Read
	if l.state = s; same {
		return
	}
	l.finish()
	l.queues = make([]*ownerQueue, len(s.Read.Members()))
	l.most = max(batchBytes, int(l.sizes.windows)/(2*len(l.queues)))
	for i := range l.queues {
		l.queues[i] = l.open()
	}
}

// open makes a queue and its worker.
func (l *Load) open() *ownerQueue {
	q := &ownerQueue{filling: new(window), full: make(chan *window), free: make(chan *window, 1)}
	q.free <- new(window)
	l.workers.Go(func() {
		var b batch
		for w := range q.full {
			for w.sort(); w.take(&b, l.sizes.batch); {
				l.store(&b)
			}
			q.free <- w
		}
	})
	return q
}

// finish sends what is filling, and ends the queues once all is stored. mu is
// held.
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

// send hands the window that fills to the worker, once that is idle. It is so at once when the
// load's context ends. The load's mu is held.
func (q *ownerQueue) send() {
	if !q.filling.empty() {
		next := <-q.free
		q.full <- q.filling
		q.filling = next
	}
}

// store has a batch's owner store it, and counts what came of it.
func (l *Load) store(b *batch) {
	if err := l.ctx.Err(); err != nil {
		err = peer.NotSent(fmt.Errorf("bulk load: %w", err))
		for _, line := range b.lines {
			l.fail(Failure{Line: line, Err: err})
		}
		return
	}
	ctx, cancel := context.WithTimeout(l.ctx, l.node.cfg.Timeout)
	defer cancel()
	b.results = append(b.results[:0], make([]kv.Result, len(b.ops))...)
	err := peer.Late(l.node.cfg.Name)
	if !l.still.was() { // asked when the deadline stands, after which nothing is stamped
		_, err = l.node.doAll(ctx, b.ops, b.results, tickets{off: true}, l.node.layer)
	}
	until, _ := ctx.Deadline()
	stored, existing := int64(0), int64(0)
	for i := range b.results {
		switch err := cmp.Or(err, b.results[i].Err); {
		case err == nil:
			stored++
		case errors.Is(err, kv.ErrPrecondition):
			existing++
		default:
			l.fail(Failure{Line: b.lines[i], Err: err, Answered: b.results[i].Receipt.Answered, Until: until})
		}
	}
	l.stored.Add(stored)
	l.existing.Add(existing)
}

func (l *Load) fail(f Failure) {
	l.failed.Add(1)
	l.report(f)
}

// flushRegularly sends windows that wait for more, so that a slow input is
// stored as it comes.
func (l *Load) flushRegularly(ctx context.Context) {
	tick := time.NewTicker(flushInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !l.mu.TryLock() {
			continue // records are coming
		}
		for _, q := range l.queues {
			if len(q.free) > 0 {
				q.send()
			}
		}
		l.mu.Unlock()
	}
}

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

// How a bulk load is cut into batches. Each owner has laneBatches of them: one
// that fills, one that waits, one that is under way.
const (
	batchRecords  = 1000 // see recordsAtOnce
	batchBytes    = 256 << 10
	laneBatches   = 3
	flushInterval = 200 * time.Millisecond // after which a batch goes unfilled
)

// recordsAtOnce returns how many records a batch has at most. A store on disk takes larger batches
// with fewer syncs, and finds their keys closer together. They are for nodes with much memory.
func (n *Node) recordsAtOnce(owners int) int {
	const plenty = 64 << 20 // bytes for each owner
	durable, ok := n.store.(kv.Durable)
	if ok && durable.Durable() && n.cfg.Memory != nil && n.cfg.Memory.Size() >= int64(owners)*plenty {
		return 4 * batchRecords
	}
	return batchRecords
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

	stored, failed, existing atomic.Int64

	mu     sync.Mutex // guards what follows; the flusher takes it too
	state  *topology.State
	most   int           // records of a batch
	queues []*ownerQueue // by the owner's index in the ring that state reads

	workers sync.WaitGroup
	stop    context.CancelFunc // ends the flusher
}

// ownerQueue is the way of a load's records to one owner.
type ownerQueue struct {
	filling *batch
	queue   chan *batch // filled
	free    chan *batch
}

// batch is records on their way to one owner. It is reused.
type batch struct {
	ops     []kv.Op
	lines   []int64
	results []kv.Result
	bytes   []byte // what the ops' keys and values point into
}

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
	l := &Load{node: n, ctx: ctx, report: report, still: newStandstill()}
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
	if l.still.was() {
		return peer.Late(l.node.cfg.Name)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s, err := l.node.state()
	if err == nil && s != l.state {
		err = l.follow(s)
	}
	if err != nil {
		return err
	}
	lane := l.queues[l.state.Read.Owner(record.Key)]
	if !lane.filling.fits(&record, l.most) {
		if err := l.send(lane); err != nil {
			return err
		}
	}
	lane.filling.add(&record)
	return nil
}

// Close waits until every record is decided. Its error is ctx's.
func (l *Load) Close() error {
	l.stop()
	l.mu.Lock()
	err := l.finish()
	l.mu.Unlock()
	l.workers.Wait()
	if err == nil && l.ctx.Err() != nil {
		err = fmt.Errorf("bulk load: %w", l.ctx.Err())
	}
	return err
}

// follow makes lanes for the ring's members. Under an older ring everything
// is stored first, so that a key's records cannot overtake each other. mu is
// held.
func (l *Load) follow(s *topology.State) error {
	if l.state != nil && l.state.Read == s.Read {
		l.state = s
		return nil
	}
	if err := l.finish(); err != nil {
		return err
	}
	l.state, l.most = s, l.node.recordsAtOnce(len(s.Read.Members()))
	l.queues = make([]*ownerQueue, len(s.Read.Members()))
	for i := range l.queues {
		l.queues[i] = l.open()
	}
	return nil
}

// open makes a lane and its worker.
func (l *Load) open() *ownerQueue {
	ln := &ownerQueue{
		filling: new(batch),
		queue:   make(chan *batch, laneBatches-2),
		free:    make(chan *batch, laneBatches-1),
	}
	for range laneBatches - 1 {
		ln.free <- new(batch)
	}
	l.workers.Go(func() {
		for b := range ln.queue {
			l.store(b)
			ln.free <- b
		}
	})
	return ln
}

// finish sends what is filling, and ends the lanes once all is stored. mu is
// held.
func (l *Load) finish() error {
	var first error
	for _, ln := range l.queues {
		if err := l.send(ln); err != nil && first == nil {
			first = err
		}
		close(ln.queue)
		for range laneBatches - 1 { // all but the one that fills
			<-ln.free
		}
	}
	l.queues = nil
	return first
}

// send hands a lane's batch to its worker, waiting for room. On an error the
// batch's records are counted as failed. mu is held.
func (l *Load) send(ln *ownerQueue) error {
	if len(ln.filling.ops) == 0 {
		return nil
	}
	select {
	case ln.queue <- ln.filling:
		ln.filling = <-ln.free
		return nil
	case <-l.ctx.Done():
		err := fmt.Errorf("bulk load: %w", l.ctx.Err())
		for _, line := range ln.filling.lines {
			l.fail(Failure{Line: line, Err: peer.NotSent(err)})
		}
		ln.filling.reset()
		return err
	}
}

// store has a batch's owner store it, and counts what came of it.
func (l *Load) store(b *batch) {
	defer b.reset()
	ctx, cancel := context.WithTimeout(l.ctx, l.node.cfg.Timeout)
	defer cancel()
	b.results = append(b.results[:0], make([]kv.Result, len(b.ops))...)
	err := peer.Late(l.node.cfg.Name)
	if !l.still.was() { // asked when the deadline stands, after which nothing is stamped
		_, err = l.node.doAll(ctx, b.ops, b.results)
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

// flushRegularly sends batches that wait for more, so that a slow input is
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
		for _, ln := range l.queues {
			if l.send(ln) != nil {
				break // ctx has ended, which Close will tell
			}
		}
		l.mu.Unlock()
	}
}

// fits reports whether a batch has room for a record. An empty one takes any.
func (b *batch) fits(r *Record, most int) bool {
	return len(b.ops) == 0 ||
		len(b.ops) < most && len(b.bytes)+len(r.Key)+len(r.Value) <= batchBytes
}

func (b *batch) add(r *Record) {
	if need := len(r.Key) + len(r.Value); cap(b.bytes)-len(b.bytes) < need {
		b.bytes = make([]byte, 0, max(batchBytes, need)) // only when empty: see fits
	}
	op := kv.Op{
		Verb: kv.Put, Blind: true, Entry: kv.Entry{Key: b.copy(r.Key), Value: b.copy(r.Value),
			ContentType: r.ContentType, Expires: r.Expires}, Need: r.Need,
	}
	if r.Create {
		op.If, op.Version = &kv.Condition{NoneMatchAny: true}, r.Version
	}
	b.ops = append(b.ops, op)
	b.lines = append(b.lines, r.Line)
}

func (b *batch) copy(p []byte) []byte {
	at := len(b.bytes)
	b.bytes = append(b.bytes, p...)
	return b.bytes[at:len(b.bytes):len(b.bytes)]
}

func (b *batch) reset() {
	b.ops, b.lines, b.bytes = b.ops[:0], b.lines[:0], b.bytes[:0]
	if cap(b.bytes) > batchBytes {
		b.bytes = nil
	}
}

package txn

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/kv"
)

// takeOver fences the previous executor and completes its commits. Keys are written back and released
// before any is claimed again: inheriting a claim would let a late release erase a commit. Pages stay
// in the cache and the journal until the next checkpoint.
func (e *executor) takeOver(ctx context.Context) error {
	replaced := e.journal.executor
	if replaced == e.l.node.Name() {
		replaced = ""
	}
	e.leftovers.afterFailure = replaced != ""
	if err := e.fence(ctx); err != nil {
		return err
	}
	if err := e.register(ctx); err != nil { // after the fence, so that no pause can reach the previous executor instead
		return err
	}
	e.l.cfg.Step(StepReplay)
	if err := e.replay(ctx); err != nil {
		return err
	}
	job := e.planWriteBack(false, func(*slot) bool { return true })
	job.run(ctx, e.l)
	if e.finishWriteBack(job); job.err != nil {
		return job.err
	}
	e.writer.checkpointed = time.Now()
	var measuring sync.WaitGroup
	measuring.Go(func() { e.room.measure(ctx, e.l, 0) })
	e.collectWaiters(ctx, replaced)
	measuring.Wait()
	e.l.cfg.Step(StepServe)
	e.answerFrames()
	return nil
}

// collectWaiters queues the requests that were blocked at the previous executor first, oldest first.
// Those of a node that is slow to send them only keep their place among the waiters that remain.
//
// It answers frames before their requests have run, as far as memory allows. A relay carries one frame at
// a time, and so does an origin, so an unanswered frame would hold up the waiters behind it.
func (e *executor) collectWaiters(ctx context.Context, replaced string) {
	awaited := map[uint64]bool{}
	for _, answer := range e.l.tellAll(ctx, append(e.at.message(waitersMessage), replaced...)) {
		if session := answer.Uint(); session != 0 {
			awaited[session] = true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*heartbeat)
	defer cancel()
	for room := e.l.cfg.Memory.SmallBytes(); len(awaited) > 0 && ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case x := <-e.frames:
			e.accept(x)
			s, size := e.clients.sessions[x.session], 0
			if s.exchange != x {
				continue
			}
			for i := range x.requests {
				size += argBytes(x.requests[i].args)
			}
			if len(x.requests) < frameRequests && size < frameBytes { // otherwise more may follow
				delete(awaited, x.session)
			}
			if room -= size; room > 0 && len(awaited) > 0 {
				for _, r := range s.requests {
					r.uncount()
				}
				e.answerFrames()
			}
		}
	}
	sortByTicket(e.clients.queue)
}

// sortByTicket puts the requests that have blocked before first, oldest first.
func sortByTicket(requests []*request) {
	slices.SortStableFunc(requests, func(a, b *request) int {
		return cmp.Compare(cmp.Or(a.ticket, math.MaxUint64), cmp.Or(b.ticket, math.MaxUint64))
	})
}

func (e *executor) fence(ctx context.Context) error {
	e.l.cfg.Step(StepFence)
	var args Encoder
	args.Uint(e.journal.epoch)
	args.Text(e.l.node.Name())
	change := &kv.Change{Func: fenceFunction, Args: [][]byte{args}}
	r := e.l.doAll(ctx, []kv.Op{{Verb: kv.Update, Entry: kv.Entry{Key: e.at.headKey}, Change: change}})[0]
	if r.Err != nil {
		return fmt.Errorf("take over the transaction journal: %w", r.Err)
	}
	h, err := decodeHead(r.Entry.Value)
	if invariant.Enabled && err == nil {
		checkFence(e.at.number, e.journal.epoch, &h)
	}
	e.sweeper.epoch, e.leftovers.inherited = h.epoch, slices.Clone(h.spans)
	if h.unclean {
		e.leftovers.scans.Add(1)
	}
	e.sweeper.loaded.Store(!h.trees)
	h.unclean, h.tail = true, bytes.Clone(h.tail)
	e.journal = journal{head: h, number: e.at.number, tailThrough: h.seq, savedThrough: h.keysThrough, receipt: r.Receipt}
	return err
}

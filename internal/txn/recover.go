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

	"github.com/thunderdb/thunderdb/kv"
)

// takeOver fences the previous executor and completes its commits. Keys are written back and released
// before any is claimed again: inheriting a claim would let a late release erase a commit. Pages stay
// in the cache and the journal until the next checkpoint.
func (e *executor) takeOver(ctx context.Context) error {
	if err := e.fence(ctx); err != nil {
		return err
	}
	e.l.cfg.Step(StepReplay)
	items, err := e.readLog(ctx)
	if err == nil {
		err = e.replay(ctx, items)
	}
	if err != nil {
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
	e.collectWaiters(ctx)
	measuring.Wait()
	e.l.cfg.Step(StepServe)
	e.answerFrames()
	return nil
}

// collectWaiters queues the requests that were blocked at the previous executor first, oldest first.
// Those of a node that is slow to send them only keep their place among the waiters that remain.
func (e *executor) collectWaiters(ctx context.Context) {
	awaited := map[uint64]bool{}
	for _, answer := range e.l.tellAll(ctx, []byte{waitersMessage}) {
		if session := answer.Uint(); session != 0 {
			awaited[session] = true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*heartbeat)
	defer cancel()
	for len(awaited) > 0 && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case x := <-e.frames:
			if e.accept(x); e.clients.sessions[x.session].exchange == x {
				delete(awaited, x.session)
			}
		}
	}
	slices.SortStableFunc(e.clients.queue, func(a, b *request) int {
		return cmp.Compare(cmp.Or(a.ticket, math.MaxUint64), cmp.Or(b.ticket, math.MaxUint64))
	})
}

func (e *executor) fence(ctx context.Context) error {
	e.l.cfg.Step(StepFence)
	var args Encoder
	args.Uint(e.journal.epoch)
	args.Text(e.l.node.Name())
	change := &kv.Change{Func: fenceFunction, Args: [][]byte{args}}
	r := e.l.doAll(ctx, []kv.Op{{Verb: kv.Update, Entry: kv.Entry{Key: headKey}, Change: change}})[0]
	if r.Err != nil {
		return fmt.Errorf("take over the transaction journal: %w", r.Err)
	}
	h, err := decodeHead(r.Entry.Value)
	e.sweeper.epoch, e.leftovers.inherited = h.epoch, slices.Clone(h.spans)
	if h.unclean {
		e.leftovers.scans.Add(1)
	}
	e.sweeper.loaded.Store(!h.trees)
	h.unclean, h.tail = true, bytes.Clone(h.tail)
	e.journal = journal{head: h, tailThrough: h.seq, savedThrough: h.keysThrough, receipt: r.Receipt}
	return err
}

// readLog returns the items that may not have been written back.
func (e *executor) readLog(ctx context.Context) ([]item, error) {
	j := &e.journal
	var ops []kv.Op
	for _, s := range j.spans {
		for i := range s.count {
			ops = append(ops, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: s.key(i)}})
		}
	}
	var log []byte
	results, complete := e.l.doAll(ctx, ops), true
	for i := range results {
		if err := readError(&results[i]); err != nil {
			return nil, err
		}
		if complete = complete && results[i].Err == nil; complete {
			log = append(log, results[i].Entry.Value...)
		}
	}
	if complete {
		log = append(log, j.tail...)
	}
	items, err := decodeRecords(log)
	if err != nil || !complete {
		if h, err := e.l.readHead(ctx); err != nil || h.epoch != j.epoch { // a successor has truncated it
			return nil, errDeposed
		}
		e.l.cfg.Logger.Error("the stores have lost part of the transaction journal; recent transactions may be incomplete")
	}
	if j.logged = len(log); len(j.spans) > 0 {
		j.spans[0].bytes = len(log) - len(j.tail)
	}
	return slices.DeleteFunc(items, func(it item) bool {
		return it.seq <= j.pagesThrough || it.kind != pageItem && it.seq <= j.keysThrough
	}), nil
}

// replay loads what the items refer to, and applies them.
func (e *executor) replay(ctx context.Context, items []item) error {
	var ops []kv.Op
	kinds := map[string]uint64{}
	for i := range items {
		if it := &items[i]; it.kind != resultItem && kinds[string(it.entry.Key)] == 0 {
			kinds[string(it.entry.Key)], ops = it.kind, append(ops, readOp(bytes.Clone(it.entry.Key)))
		}
	}
	slots := make(map[string]*slot, len(ops))
	for i, r := range e.l.doAll(ctx, ops) {
		if err := readError(&r); err != nil {
			return err
		}
		if key := ops[i].Key; kinds[string(key)] == pageItem {
			slots[string(key)] = pageSlot(key, &r)
		} else if s, c := keySlot(key, &r); c.ID.Epoch > e.journal.epoch {
			return errDeposed
		} else if c.ID.Epoch != 0 {
			s.claim, s.seq = c.ID, c.Seq
			slots[string(key)], e.cache.keys[string(key)] = s, s
		}
	}
	for i := range items {
		it := &items[i]
		if it.kind == resultItem {
			it.result.data = bytes.Clone(it.result.data)
			e.clients.session(it.result.session).results[it.result.id] = keptResult{it.result.result, it.seq}
		} else if s := slots[string(it.entry.Key)]; s != nil {
			it.redo(s)
		}
	}
	for key, s := range slots {
		if kinds[key] == pageItem && s.dirty {
			e.cache.addPage(s)
			e.cache.dirtyBytes += s.size()
			e.sweeper.observe(&s.entry)
		}
	}
	return nil
}

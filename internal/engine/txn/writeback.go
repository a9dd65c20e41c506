package txn

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// Committed keys are written back every maintainEvery, and released unless they are in use. Pages wait
// for a checkpoint, because one write then covers many commits. One job runs at a time, in the background.

const pagesAtOnce = 64

// checkpointEvery bounds the pages that a busy executor's successor has to read.
const checkpointEvery = 30 * time.Second

// writer schedules write-backs.
type writer struct {
	running  bool
	finished chan *job // capacity 1
	err      error     // of the last job
	// checkpointed is when the last checkpoint started, and logged the journal's count at that time.
	checkpointed time.Time
	logged       int
	lastWrite    uint64 // the journal's, when the last job started
	// exempt is the pressure of background runs, which wait for memory instead of holding up all requests.
	exempt float64
	hurry  bool // a pause waits for a checkpoint
}

// job writes back the commits up to a seq.
type job struct {
	through       uint64
	planned       int64 // in Unix milliseconds
	checkpoint    bool  // including their pages
	logged, grown int   // the executor's counts at through
	slots         []*slot
	seqs          []uint64
	ops           []kv.Op
	releases      []bool
	headers       int  // how many of the last operations hand trees off, so that they need all the others
	partial       bool // it only hands trees off

	results []kv.Result
	err     error
}

// pressure returns how much is waiting for a checkpoint, where 1 calls for one.
func (w *writer) pressure(e *executor) float64 {
	limit := float64(e.cacheLimit())
	return max(float64(e.journal.logged-w.logged)/float64(e.room.maxLog(e.at.number)), float64(e.cache.dirtyBytes)/(limit*2/3), e.room.pressure(&e.journal))
}

func (w *writer) urgent(e *executor) bool {
	return !w.running && w.err == nil && (w.hurry || w.pressure(e) > 1 || e.cache.keyBytes > e.cacheLimit()/4)
}

// behind reports whether requests must wait for the job that is running.
func (w *writer) behind(e *executor) bool {
	return w.running && w.err == nil && (w.pressure(e)-w.exempt > 1.5 || e.cache.keyBytes > e.cacheLimit()/2)
}

// backlog is what makes requests wait.
type backlog struct {
	pressure float64
	keyBytes int
}

func (w *writer) measure(e *executor) backlog { return backlog{w.pressure(e), e.cache.keyBytes} }

// exemptSince keeps the growth of the backlog from making requests wait.
func (w *writer) exemptSince(e *executor, before backlog) {
	c := &e.cache
	w.exempt += max(0, w.pressure(e)-before.pressure)
	c.keptBytes, c.keyBytes = c.keptBytes+c.keyBytes-before.keyBytes, before.keyBytes
}

func (e *executor) startWriteBack(ctx context.Context) {
	w := &e.writer
	if w.running {
		return
	}
	idle := w.lastWrite == e.journal.lastWrite
	checkpoint := idle || w.hurry || w.pressure(e) > 1 || time.Since(w.checkpointed) > checkpointEvery || e.sweeper.freed.Swap(false)
	job := e.planWriteBack(checkpoint, func(s *slot) bool {
		return s.uses <= 1 && !s.pinned && !e.clients.waiters.any(string(s.entry.Key)) && e.backgrounds.pins[string(s.entry.Key)] == 0
	})
	if w.lastWrite, w.hurry = e.journal.lastWrite, false; job.checkpoint {
		w.checkpointed = time.Now()
	}
	e.startJob(ctx, job)
}

func (e *executor) startJob(ctx context.Context, job *job) {
	w := &e.writer
	if len(job.ops) == 0 {
		e.finishWriteBack(job)
		return
	}
	w.running = true
	e.background.Go(func() {
		job.run(ctx, e.l)
		w.finished <- job
	})
}

// planWriteBack returns the next job. It must not be called during a batch.
func (e *executor) planWriteBack(checkpoint bool, release func(*slot) bool) *job {
	c := &e.cache
	j := &job{
		through: e.journal.seq, planned: e.l.node.Now(), checkpoint: checkpoint || c.dirtyBytes == 0,
		logged: e.journal.logged, grown: e.room.grown,
	}
	c.keyBytes, c.keptBytes = 0, 0
	for key, s := range c.keys {
		if !s.held() && e.backgrounds.pins[key] == 0 {
			c.drop(s)
			continue
		}
		if s.releasing = s.releasing || s.held() && release(s); s.releasing || s.dirty {
			j.add(s)
		}
		s.uses, s.pinned, c.keptBytes = 0, false, c.keptBytes+s.size()
	}
	if checkpoint && c.dirtyBytes > 0 {
		e.addPages(j, func(*slot) bool { return true })
	}
	return j
}

func (j *job) add(s *slot) {
	j.slots, j.seqs, j.releases, j.ops = append(j.slots, s), append(j.seqs, s.seq), append(j.releases, s.releasing), append(j.ops, writeBackOp(s))
}

// addPages completes a job with the dirty pages that are selected, which must be whole trees.
func (e *executor) addPages(j *job, selected func(*slot) bool) {
	var headers []*slot
	for _, s := range e.cache.pages {
		switch {
		case !s.dirty || !selected(s):
		case leaving(&s.entry, e.at.number):
			headers = append(headers, s)
		default:
			j.add(s)
		}
	}
	for _, s := range headers {
		j.add(s)
	}
	j.headers = len(headers)
}

func writeBackOp(s *slot) kv.Op { return storeOp(s, false) }

// storeOp returns the write of a slot's committed state. contended diverts blind writes to its key.
func storeOp(s *slot, contended bool) kv.Op {
	var change kv.Change
	if s.page {
		change = kv.Change{Func: pageFunction, Args: [][]byte{binary.BigEndian.AppendUint64(nil, s.seq), s.entry.Value}}
		if s.entry.Deleted {
			change.Args = change.Args[:1]
		}
	} else {
		stored := (&claim.Claim{ID: s.claim, Seq: s.seq, Contended: contended, Entry: s.entry}).Stored()
		change = kv.Change{Func: keyFunction, Args: [][]byte{[]byte(stored.ContentType), stored.Value, s.receiver}}
		if !s.releasing {
			change.Args = change.Args[:2]
		}
	}
	return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: s.entry.Key}, Change: &change}
}

// run does not touch the job's slots, so any goroutine may call it.
func (j *job) run(ctx context.Context, l *Layer) {
	if len(j.ops) == 0 {
		return
	}
	l.cfg.Step(StepWriteBack)
	j.write(ctx, l, j.ops[:len(j.ops)-j.headers])
	err := firstError(j.results)
	if err != nil {
		j.results = append(j.results, slices.Repeat([]kv.Result{{Err: err}}, j.headers)...)
	} else if j.headers > 0 {
		l.cfg.Step(StepHandOff)
		j.write(ctx, l, j.ops[len(j.results):])
		err = firstError(j.results)
	}
	if err != nil {
		j.err = fmt.Errorf("write back committed transactions: %w", err)
	}
}

func (j *job) write(ctx context.Context, l *Layer, ops []kv.Op) {
	for len(ops) > 0 {
		// A commit waits behind whatever its replicas are writing, so pages go in small steps.
		n := min(len(ops), 3*chunkOps)
		if ops[0].Change.Func == pageFunction {
			n = min(n, pagesAtOnce)
		}
		j.results, ops = append(j.results, l.doAll(ctx, ops[:n])...), ops[n:]
		if err := j.results[len(j.results)-1].Err; mayPass(err) && len(ops) > 0 { // the others would time out too
			j.results, ops = append(j.results, slices.Repeat([]kv.Result{{Err: err}}, len(ops))...), nil
		}
	}
}

func (e *executor) finishWriteBack(j *job) {
	for i, s := range j.slots {
		switch r := &j.results[i]; {
		case r.Err != nil:
		case j.releases[i], verdictOf(r) == claimLost:
			e.forget(s)
			e.cache.keptBytes = max(0, e.cache.keptBytes-s.size())
		case s.seq == j.seqs[i] && s.page:
			s.dirty, e.cache.dirtyBytes = false, e.cache.dirtyBytes-s.size()
			if s.entry.Deleted {
				e.cache.drop(s)
			}
		case !s.page:
			s.dirty = s.dirty && s.seq != j.seqs[i]
			s.renew(r.Entry.Version, j.planned)
		}
	}
	e.forgetTrees(j.slots[len(j.slots)-j.headers:])
	w := &e.writer
	if w.running = false; j.partial {
		return
	}
	if j.err != nil && w.err == nil {
		e.l.cfg.Logger.Warn("committed transactions stay in the journal until their keys are available", "error", j.err)
	}
	if w.err = j.err; j.err != nil {
		return
	}
	if e.journal.keysThrough = max(e.journal.keysThrough, e.clients.truncationLimit(j.through)); j.checkpoint {
		e.journal.pagesThrough, w.logged, e.room.settled = e.journal.keysThrough, j.logged, j.grown
	}
	w.exempt = min(w.exempt, w.pressure(e))
}

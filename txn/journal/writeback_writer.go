package journal

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// The code in writeback*.go moves committed values from an executor's cache to their keys, so that the journal can drop
// their records.
//
// Keys are written back in every period of maintenance, and released unless they are in use. Pages wait for a
// checkpoint, because one write then covers many commits. One write-back runs at a time, beside the batches.
//
// A checkpoint can take seconds, so writers wait for its progress instead of its end. Each page stops counting once it is
// stored. Records can be dropped only at the end, so their limit rises with the part that is done.

// These are levels of pressure. A checkpoint starts at 1.
const (
	// maxPressure makes all requests wait. At the start of a checkpoint, the limit for records is lower by sharedRamp.
	maxPressure = 1.5
	sharedRamp  = 0.25
	// bulkRamp is what large commits may log during a checkpoint.
	bulkRamp = 0.4
)

// checkpointEvery bounds the pages that a busy executor's successor has to read.
const checkpointEvery = 30 * time.Second

// WriterConfig has the parts of the executor that a Writer works on.
type WriterConfig struct {
	Store    *storage.Store
	Cache    *cache.Cache
	Journal  *Journal
	Sessions *session.Table
	Space    *SpaceEstimate
	Logger   hclog.Logger

	// Now returns the node's time in Unix milliseconds.
	Now func() int64
	// CacheLimit returns the executor's share of the node's cache.
	CacheLimit func() int
	// Spawn starts a goroutine that ends before the executor does.
	Spawn func(func())
	// Pinned reports whether a background run needs a key to stay cached and claimed.
	Pinned func(key string) bool
	// PagesFreed reports whether pages were deleted since its last call.
	PagesFreed func() bool
	// TreeLeft is called for each tree whose handoff is stored.
	TreeLeft func(collection.TreeID)
}

// Writer schedules an executor's write-backs. Only the executor's goroutine may use it, and not during a batch
// unless a method only asks or makes a request.
type Writer struct {
	cfg WriterConfig
	// running is nil unless a write-back runs beside the batches.
	running  *WriteBack
	finished chan *WriteBack
	// err is that of the last write-back.
	err error
	// lastWrite is the journal's LastWrite when the last write-back started.
	lastWrite uint64
	// skipped counts the periods in a row in which StartPeriodic has started nothing.
	skipped int
	// checkpointed is when the last checkpoint started, and logged is the journal's Logged at that time.
	checkpointed time.Time
	logged       int
	// exempt is the pressure from background runs, which wait for memory instead of holding up all requests.
	exempt float64
	// hurry asks for one checkpoint at once, and wanted for as many as it takes to cover a commit.
	hurry  bool
	wanted uint64
	// treesLeaving is set if another journal waits for a tree that is not written back.
	treesLeaving bool
}

// NewWriter returns a writer.
func NewWriter(cfg WriterConfig) *Writer {
	return &Writer{cfg: cfg, finished: make(chan *WriteBack, 1)}
}

// Finished returns the channel of the write-backs that have run. Each must be passed to Finish.
func (w *Writer) Finished() <-chan *WriteBack { return w.finished }

// Progressed returns the channel on which the running write-back reports, or nil. A report is for Advance.
func (w *Writer) Progressed() <-chan Progress {
	if w.running == nil {
		return nil
	}
	return w.running.progressed
}

// Advance marks the pages that the running write-back has stored as clean.
func (w *Writer) Advance(p Progress) {
	wb := w.running
	beforeHeaders := min(len(p), len(wb.ops)-wb.leaving) // A header becomes clean only as its tree leaves the cache.
	w.applyPages(wb, p[:beforeHeaders])
	w.exempt = min(w.exempt, w.pressure())
}

// Hurry sets whether a checkpoint should start at once.
func (w *Writer) Hurry(hurry bool) { w.hurry = hurry }

// Want asks for a checkpoint of the commits up to a seq.
func (w *Writer) Want(seq uint64) { w.wanted = seq }

// HurryTrees asks for the write-back of the trees that are going to other journals.
func (w *Writer) HurryTrees() { w.treesLeaving = true }

// pressure returns how much is waiting for a checkpoint, where 1 calls for one.
func (w *Writer) pressure() float64 {
	pressure := max(w.pagePressure(), w.logPressure())
	if w.cfg.Journal.PagesThrough < w.wanted {
		return max(pressure, 1.1)
	}
	return pressure
}

// pagePressure is the pressure that falls during a checkpoint.
func (w *Writer) pagePressure() float64 {
	return float64(w.cfg.Cache.DirtyBytes) / (float64(w.cfg.CacheLimit()) * 2 / 3)
}

// logPressure is the pressure that falls only at the end of a checkpoint.
func (w *Writer) logPressure() float64 {
	records := float64(w.cfg.Journal.Logged-w.logged) / float64(w.cfg.Space.MaxLog())
	return max(records, w.cfg.Space.Pressure())
}

// checkpointDone returns the fraction of the running checkpoint that is done, or 0 for another kind of write-back.
func (w *Writer) checkpointDone() float64 {
	if w.running.scope != checkpoint {
		return 0
	}
	return float64(w.running.pagesApplied) / float64(max(1, len(w.running.pages)))
}

// working reports whether a write-back is running that is likely to succeed.
func (w *Writer) working() bool { return w.running != nil && w.err == nil }

// Behind reports whether all requests must wait for the running write-back to advance.
func (w *Writer) Behind() bool {
	if !w.working() {
		return false
	}
	withheld := sharedRamp * (1 - w.checkpointDone())
	pressure := max(w.pagePressure(), w.logPressure()+withheld)
	return pressure-w.exempt > maxPressure || w.cfg.Cache.KeyBytes > w.cfg.CacheLimit()/2
}

// Busy reports whether a large commit should wait for the running write-back to advance.
func (w *Writer) Busy() bool {
	return w.working() && max(w.pagePressure(), w.logPressure()-bulkRamp*w.checkpointDone()) > 1
}

// Err returns the error of the last write-back.
func (w *Writer) Err() error { return w.err }

// Stuck returns an error if write-backs have failed for so long that the journal must not grow.
func (w *Writer) Stuck() error {
	if w.err != nil && w.pressure() > 4 {
		return w.err
	}
	return nil
}

// Backlog is what makes requests wait.
type Backlog struct {
	pressure float64
	keyBytes int
}

// Backlog returns the present backlog.
func (w *Writer) Backlog() Backlog { return Backlog{w.pressure(), w.cfg.Cache.KeyBytes} }

// ExemptSince keeps the growth of the backlog from making requests wait.
func (w *Writer) ExemptSince(before Backlog) {
	w.exempt += max(0, w.pressure()-before.pressure)
	c := w.cfg.Cache
	c.KeptBytes += c.KeyBytes - before.keyBytes
	c.KeyBytes = before.keyBytes
}

// StartIfUrgent starts a write-back that cannot wait for the next period.
func (w *Writer) StartIfUrgent(ctx context.Context) {
	idle := w.running == nil && w.err == nil
	if idle && (w.hurry || w.pressure() > 1 || w.cfg.Cache.KeyBytes > w.cfg.CacheLimit()/4) {
		w.Start(ctx)
	}
	if w.treesLeaving && w.running == nil {
		w.treesLeaving = false
		w.start(ctx, w.planLeavingTrees())
	}
}

// pinsPerPeriod is how many pinned keys delay a write-back without commits by one period.
const pinsPerPeriod = 8192

// StartPeriodic is called once in each period, with the number of keys that background runs have pinned. It reports
// whether it has called Start.
//
// A plan visits all cached keys, and a run pins its keys for a time that grows with their number. So a plan in every
// period would make the run's cost quadratic. Only the release of unused claims waits, never a commit.
func (w *Writer) StartPeriodic(ctx context.Context, pins int) bool {
	hasWrites := w.lastWrite != w.cfg.Journal.LastWrite || w.err != nil
	if !hasWrites && w.skipped < pins/pinsPerPeriod {
		w.skipped++
		return false
	}
	w.skipped = 0
	w.Start(ctx)
	return true
}

// Start starts a write-back unless one is running.
func (w *Writer) Start(ctx context.Context) {
	if w.running != nil {
		return
	}
	wb := w.plan(w.checkpointDue(), w.unused)
	w.lastWrite = w.cfg.Journal.LastWrite
	w.hurry = false
	if wb.scope == checkpoint {
		w.checkpointed = time.Now()
	}
	w.start(ctx, wb)
}

func (w *Writer) checkpointDue() bool {
	idle := w.lastWrite == w.cfg.Journal.LastWrite
	overdue := time.Since(w.checkpointed) > checkpointEvery
	return idle || overdue || w.hurry || w.pressure() > 1 || w.cfg.PagesFreed()
}

// unused reports whether a key's claim can be released.
func (w *Writer) unused(k *cache.Key) bool { return k.Uses <= 1 && !w.reliedOn(k) }

// reliedOn reports whether a WATCH, a blocked request or a background run needs a key's claim.
func (w *Writer) reliedOn(k *cache.Key) bool {
	return k.Pinned || w.cfg.Sessions.Awaited(k.Entry.Key) || w.cfg.Pinned(k.Name())
}

func (w *Writer) start(ctx context.Context, wb *WriteBack) {
	if len(wb.ops) == 0 {
		w.Finish(wb)
		return
	}
	w.running = wb
	wb.progressed = make(chan Progress, 1)
	w.cfg.Spawn(func() {
		wb.run(ctx, w.cfg.Store)
		w.finished <- wb
	})
}

func always(*cache.Key) bool { return true }

// ReleaseKeys writes back and releases all keys, and waits for that. It is for a takeover, so the interval
// between checkpoints counts from its end.
func (w *Writer) ReleaseKeys(ctx context.Context) error {
	err := w.runNow(ctx, w.plan(false, always))
	w.checkpointed = time.Now()
	return err
}

// ReleaseAll is like ReleaseKeys, and also writes back all pages.
func (w *Writer) ReleaseAll(ctx context.Context) error { return w.runNow(ctx, w.plan(true, always)) }

func (w *Writer) runNow(ctx context.Context, wb *WriteBack) error {
	wb.run(ctx, w.cfg.Store)
	w.Finish(wb)
	return wb.err
}

// Empty writes back and drops the whole cache during a replay, and optionally releases the keys. It keeps the
// headers that hand trees off, because not all their pages may be replayed yet.
func (w *Writer) Empty(ctx context.Context, release bool) error {
	wb := w.plan(true, func(*cache.Key) bool { return release })
	kept := wb.headers()
	wb.ops = wb.ops[:len(wb.ops)-len(kept)]
	wb.leaving = 0
	wb.run(ctx, w.cfg.Store)
	if wb.err != nil {
		return wb.err
	}
	c := w.cfg.Cache
	*c = *cache.New()
	for _, header := range kept {
		c.AddPage(header.page)
	}
	return nil
}

// Finish applies the results of a write-back to the cache, and lets the journal drop what is no longer needed.
func (w *Writer) Finish(wb *WriteBack) {
	w.running = nil
	w.finishKeys(wb)
	w.finishPages(wb)
	if wb.scope == leavingTrees {
		return
	}
	if wb.err != nil && w.err == nil {
		w.logFailure(wb)
	}
	w.err = wb.err
	if wb.err != nil {
		return
	}
	j := w.cfg.Journal
	j.KeysThrough = max(j.KeysThrough, w.cfg.Sessions.TruncationLimit(wb.through))
	if wb.scope == checkpoint {
		j.PagesThrough = j.KeysThrough
		w.logged = wb.logged
		w.cfg.Space.Settled = wb.grown
	}
	w.exempt = min(w.exempt, w.pressure())
}

func (w *Writer) logFailure(wb *WriteBack) {
	if wb.hasCommits {
		w.cfg.Logger.Warn("committed transactions stay in the journal until their keys are available", "error", wb.err)
	} else {
		w.cfg.Logger.Warn("keys stay claimed until they are available", "error", wb.err)
	}
}

func (w *Writer) finishKeys(wb *WriteBack) {
	c := w.cfg.Cache
	for i, written := range wb.keys {
		k := written.key
		r := &wb.results[i]
		switch {
		case r.Err != nil:
		case written.releases, storage.ClaimLost(r):
			c.DropKey(k)
			c.KeptBytes = max(0, c.KeptBytes-k.Size())
			w.cfg.Sessions.Changed(k.Entry.Key)
		default:
			if k.Seq == written.seq {
				k.Dirty = false
			}
			k.Renew(r.Entry.Version, wb.planned)
		}
	}
}

// applyPages takes the results of pages that it has not seen yet. A page that has changed since the plan stays dirty.
func (w *Writer) applyPages(wb *WriteBack, results Progress) {
	for i := len(wb.keys) + wb.pagesApplied; i < len(results); i++ {
		written := &wb.pages[wb.pagesApplied]
		if results[i].Err == nil && written.page.Seq == written.seq {
			w.cfg.Cache.PageStored(written.page)
		}
		if i < len(wb.ops)-wb.leaving {
			written.page = nil // The cache may evict it.
		}
		wb.pagesApplied++
	}
}

func (w *Writer) finishPages(wb *WriteBack) {
	c := w.cfg.Cache
	w.applyPages(wb, wb.results)
	left := map[collection.TreeID]bool{}
	for _, written := range wb.headers() {
		if !written.page.Dirty {
			tree := format.HeaderOf(written.page.Entry.Key)
			left[tree] = true
			w.cfg.TreeLeft(tree)
		}
	}
	if len(left) == 0 {
		return
	}
	for _, p := range c.Pages {
		if left[p.Tree()] {
			c.DropPage(p)
		}
	}
}

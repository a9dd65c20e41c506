package txn

import (
	"context"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/session"
)

// Every other request waits while one runs in a batch. So each gets an allowance, and the requests in
// the queue share a fixed time between them. One that exceeds its allowance moves to the background.
//
// A request on hundreds of keys costs far more in the background. If a long queue sent those there, the executor would
// become slower just when it is busy. So they stay in the batches, and the gate at their origins keeps the queue short.

const (
	// The requests in the queue share queueTime, but each gets between minTime and maxTime.
	queueTime = 200 * time.Millisecond
	minTime   = 2 * time.Millisecond
	maxTime   = 25 * time.Millisecond
	// timePerKey replaces a lower share, up to maxTime, for a request that uses many keys.
	timePerKey = 100 * time.Microsecond
	// A batch fetches about queueKeys at once, and a request may use maxKeys.
	queueKeys = 4096
	maxKeys   = 1024
	// minKeys is the allowance of a request that should run in the background unless it is small.
	minKeys = 64
	// maxFetches bounds the round trips that a run in a batch waits for alone.
	maxFetches = 16
	// yieldEvery is the number of accesses to keys and pages between looks at the clock.
	yieldEvery = 32
)

// meter limits a run.
type meter interface {
	work.Meter
	// announce is called for each key or page that the run asks to be fetched.
	announce() error
	// fetching is called before the run waits for a fetch, and done after it.
	fetching() (done func(), err error)
	// data is called when the run's counts have changed.
	data(*counts) error
}

// counts is what a run has touched since it started, or was reset.
type counts struct {
	keys, accesses int
	// read and written are in bytes.
	read, written int
}

// usage is a run's side of its meter.
type usage struct {
	counts
	// waited is the time that the run has waited, and that Yield has not yet returned.
	waited time.Duration
	// cluster is nil until the run exceeds the base limits.
	cluster *origin.Cluster
}

// replyState is what a run knows about its answer.
type replyState struct {
	// limit is the size that the client's node has memory for.
	limit int
	// earlier is the size of the results of the operations before the current one.
	earlier int
	// tail has the parts of the answer after the first.
	tail [][]byte
	// values has the length of each large value that a background run has read, by its first byte.
	values map[*byte]int
	// mayDiscard is set if the run may discard values, and discarded once it has.
	mayDiscard, discarded bool
}

// Return returns what a Program must return to give an answer in parts.
func (tx *Tx) Return(a Answer) []byte {
	tx.reply.tail = a.Tail
	return a.Head
}

// Use implements [work.Meter]. An error also aborts the run.
func (tx *Tx) Use(k work.Kind, bytes int) error {
	if k == work.Reply {
		bytes += tx.reply.earlier
		tx.checkReply(bytes)
	}
	if tx.err == nil {
		tx.err = tx.meter.Use(k, bytes)
	}
	return tx.err
}

// checkReply aborts a run whose answer the client's node could not receive.
func (tx *Tx) checkReply(bytes int) {
	if bytes > tx.reply.limit {
		tx.Abort(format.TooLarge("its reply exceeds the %s that the client's node has memory for", humanize.IBytes(uint64(tx.reply.limit))))
	}
}

// Yield implements [work.Meter]. An error also aborts the run.
func (tx *Tx) Yield() (waited time.Duration, err error) {
	if tx.err != nil {
		return 0, tx.err
	}
	waited, tx.err = tx.meter.Yield()
	waited += tx.used.waited
	tx.used.waited = 0
	tx.Abort(tx.guesses.yield())
	return waited, tx.err
}

// yieldForProgram yields on the program's behalf, and keeps the time that it has waited for the program's next Yield.
func (tx *Tx) yieldForProgram() { tx.used.waited, _ = tx.Yield() }

// access accounts for a read of a key or a page.
func (tx *Tx) access(s *cache.Slot) {
	if s.Reader != tx.id {
		s.Reader = tx.id
		tx.used.read += s.Size()
		tx.chargeData()
	}
	tx.used.accesses++
	if tx.used.accesses%yieldEvery == 0 {
		tx.yieldForProgram()
	}
}

// chargeData aborts a run that has touched more than its meter or the cluster allows.
func (tx *Tx) chargeData() {
	if tx.err != nil {
		return
	}
	u := &tx.used
	tx.err = tx.meter.data(&u.counts)
	if tx.err != nil || origin.WithinBaseLimit(u.keys, u.written) || tx.merges != nil { // a merged run was checked already
		return
	}
	if u.cluster == nil {
		u.cluster = tx.w.l.limits.Cluster(tx.ctx)
	}
	tx.err = u.cluster.CheckRun(u.keys, u.written)
}

// allowance is the meter of a client's run in a batch.
type allowance struct {
	// These are the limits.
	time        time.Duration
	keys, bytes int

	// began is when the run would have begun if it had not waited for fetches, which took the time fetched.
	began              time.Time
	fetched            time.Duration
	usage              work.Usage
	announced, fetches int
	usedKeys           int
}

func (b *batch) newAllowance() allowance {
	queued := max(1, len(b.e.sessions.Queue()))
	return allowance{
		time:  min(max(queueTime/time.Duration(queued), minTime), maxTime),
		keys:  maxKeys,
		bytes: b.l.cfg.ShortBytes(),
	}
}

// of returns the allowance of a request.
//
// Pipelines fill the queue with requests of many small operations, which would cost far more in the background. So those
// get the most. Other journals may take many keys faster than a batch can pull them, whereas a background run keeps those
// that it has got.
func (a *allowance) of(r *session.Request) allowance {
	const maxPullsInBatches = 2
	own := *a
	if r.Program == format.MultiKeyProgram && len(r.Args) <= GroupKeys*argsPerOperation {
		own.time = maxTime
	}
	if r.Pulls >= maxPullsInBatches && !r.Brief {
		own.keys = minKeys
	}
	return own
}

func longIf(exceeded bool) error {
	if exceeded {
		return errLong
	}
	return nil
}

func (a *allowance) Use(k work.Kind, bytes int) error {
	return longIf(a.usage.Raise(k, bytes) > a.bytes)
}

func (a *allowance) Yield() (time.Duration, error) {
	forKeys := min(time.Duration(max(a.announced, a.usedKeys))*timePerKey, maxTime)
	return 0, longIf(time.Since(a.began) > max(a.time, forKeys))
}

func (a *allowance) announce() error {
	a.announced++
	return longIf(a.announced > a.keys)
}

func (a *allowance) fetching() (done func(), err error) {
	a.fetches++
	since := time.Now()
	done = func() {
		took := time.Since(since)
		a.began = a.began.Add(took)
		a.fetched += took
	}
	return done, longIf(a.fetches > maxFetches)
}

func (a *allowance) data(c *counts) error {
	a.usedKeys = c.keys
	if c.keys > a.keys {
		return errLong
	}
	return a.Use(work.Data, c.read+c.written)
}

// unmetered is the meter of system programs and of the steps of background runs, which keep their requests small.
type unmetered struct{}

func (unmetered) Use(work.Kind, int) error      { return nil }
func (unmetered) Yield() (time.Duration, error) { return 0, nil }
func (unmetered) announce() error               { return nil }
func (unmetered) fetching() (func(), error)     { return func() {}, nil }
func (unmetered) data(*counts) error            { return nil }

// backgroundMeter is the meter of a background run.
type backgroundMeter struct {
	*work.Task
	g *background
}

// Yield lets a run that has held its locks for too long continue without them.
func (m backgroundMeter) Yield() (time.Duration, error) {
	if g := m.g; !g.lockedUntil.IsZero() && time.Now().After(g.lockedUntil) {
		g.lockedUntil = time.Time{}
		m.SetUrgent(false)
		if err := g.call(func(context.Context) { g.unlock() }); err != nil {
			return 0, err
		}
	}
	return m.Task.Yield()
}

func (m backgroundMeter) announce() error {
	m.g.announced++
	return nil
}

func (m backgroundMeter) fetching() (func(), error) {
	since := time.Now()
	return func() {
		m.Exclude(since)
		took := time.Since(since)
		m.g.times.Spend(work.Times{Replicas: took, Running: -took}) // the whole run is added when it ends
		m.g.running -= took
	}, nil
}

// The cache's count leaves out the maps and lists that also hold each key, and the key's validation.
const (
	missBytes       = 256
	privateKeyBytes = 512
)

func (m backgroundMeter) data(c *counts) error {
	// Claims and write-backs copy each value on its way to the stores, a few values at a time.
	const storeCopies = 2
	w := m.g.w
	m.SetHeadroom(storeCopies * budget.GateWeight(min(c.written, w.l.cfg.MaxValue)))
	overhead := w.missed.Len()*missBytes + len(w.cache.Keys)*privateKeyBytes + w.scans.bytes()
	return m.Use(work.Data, w.cache.Bytes()+c.written+overhead+m.g.view.Bytes())
}

package txn

import (
	"context"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/sizegate"
	"github.com/thunderdb/thunderdb/internal/base/work"
)

// Every other request waits while one runs in a batch. So each gets an allowance, and the requests in
// the queue share a fixed amount between them. One that exceeds its allowance moves to the background.

const (
	queueTime, minTime, maxTime = 200 * time.Millisecond, 2 * time.Millisecond, 25 * time.Millisecond
	queueKeys, minKeys, maxKeys = 4096, 64, 1024
	// maxFetches bounds the round trips that a run in a batch waits for alone.
	maxFetches = 16
	// yieldEvery is the number of accesses to keys and pages between looks at the clock.
	yieldEvery = 32
)

// meter limits a run.
type meter interface {
	work.Meter
	// announce is called for each key or page that the run asks to be fetched, and fetching before it
	// waits for a fetch.
	announce() error
	fetching() (done func(), err error)
	// data is called when the run's counts have changed.
	data(*used) error
}

// allowance is the meter of a client's run in a batch.
type allowance struct {
	time        time.Duration
	keys, bytes int

	began              time.Time
	fetched            time.Duration // the time of its fetches
	usage              work.Usage
	announced, fetches int
}

func (b *batch) newAllowance() allowance {
	queued := max(1, len(b.e.clients.queue))
	return allowance{
		time:  min(max(queueTime/time.Duration(queued), minTime), maxTime),
		keys:  min(max(queueKeys/queued, minKeys), maxKeys),
		bytes: b.l.cfg.ShortBytes(),
	}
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

func (a *allowance) Yield() (time.Duration, error) { return 0, longIf(time.Since(a.began) > a.time) }

func (a *allowance) announce() error {
	a.announced++
	return longIf(a.announced > a.keys)
}

func (a *allowance) fetching() (done func(), err error) {
	a.fetches++
	since := time.Now()
	return func() {
		took := time.Since(since)
		a.began, a.fetched = a.began.Add(took), a.fetched+took
	}, longIf(a.fetches > maxFetches)
}

func (a *allowance) data(u *used) error {
	if u.keys > a.keys {
		return errLong
	}
	return a.Use(work.Data, u.read+u.written)
}

// unmetered is the meter of the layer's own programs, which divide their work into small requests.
type unmetered struct{}

func (unmetered) Use(work.Kind, int) error      { return nil }
func (unmetered) Yield() (time.Duration, error) { return 0, nil }
func (unmetered) announce() error               { return nil }
func (unmetered) fetching() (func(), error)     { return func() {}, nil }
func (unmetered) data(*used) error              { return nil }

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
		tx.Abort(tooLarge("its reply exceeds the %s that the client's node has memory for", humanize.IBytes(uint64(tx.reply.limit))))
	}
}

// Yield implements [work.Meter]. An error also aborts the run.
func (tx *Tx) Yield() (waited time.Duration, err error) {
	if tx.err == nil {
		waited, tx.err = tx.meter.Yield()
		waited, tx.waited = waited+tx.waited, 0
		tx.Abort(tx.guesses.yield())
	}
	return waited, tx.err
}

// Interrupted returns a channel that [Layer.Interrupt] closes. It is nil until the run has proved long.
func (tx *Tx) Interrupted() <-chan struct{} {
	if tx.background == nil {
		return nil
	}
	return tx.background.task.Interrupted()
}

// access accounts for a read of a key or a page.
func (tx *Tx) access(s *slot) {
	if s.reader != tx.id {
		s.reader, tx.used.read = tx.id, tx.used.read+s.size()
		tx.chargeData()
	}
	if tx.used.accesses++; tx.used.accesses%yieldEvery == 0 {
		tx.waited, _ = tx.Yield() // it aborts the run
	}
}

func (tx *Tx) chargeData() {
	if tx.err == nil {
		tx.err = tx.meter.data(&tx.used)
		tx.checkSize()
	}
}

// backgroundMeter is the meter of a background run.
type backgroundMeter struct {
	*work.Task
	g *background
}

// Yield lets a run that overstays continue without its locks.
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
		m.g.times.Spend(work.Times{Replicas: took, Running: -took}) // attempt adds the whole run
		m.g.running -= took
	}, nil
}

func (m backgroundMeter) data(u *used) error {
	// The cache's count leaves out the maps and lists that also hold each key, and the key's validation.
	const missBytes, keyBytes = 256, 512
	w := m.g.w
	// Claims and write-backs copy each value on its way to the stores, a few values at a time.
	const storeCopies = 2
	m.SetHeadroom(storeCopies * sizegate.Weight(min(u.written, w.l.cfg.MaxValue)))
	keys := w.missed.len()*missBytes + len(w.cache.keys)*keyBytes
	return m.Use(work.Data, w.cache.bytes()+u.written+keys+int(m.g.snapshot.bytes.Load()))
}

package txn

import (
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
)

// Stats describes one node's work as an executor, and its blocked clients.
type Stats struct {
	// Executor reports whether the node is the executor of any journal now, and Journals lists those.
	Executor bool
	Journals []claim.Journal
	// Moves counts this node's requests that were sent on to another journal, and Handoffs the keys and large
	// collections that its executors have given to one.
	Moves, Handoffs int64
	// PerKey counts this node's commands that ran per key because no journal could run them, or for lack of space.
	PerKey int64
	// These count since the node started. A retry executes a batch again after a conflict.
	Requests, Commits, Retries, Takeovers int64
	// Background counts the requests that were too long for a batch, and Runs all runs of programs in batches.
	Background, Runs int64
	// Busy sums the time in which each executor has had a batch or a background program in progress.
	Busy time.Duration
	// Waited is the time for which requests have waited for their batch to start. Most wait at their origin
	// instead, which sends one frame at a time. ClientWaited includes that, for this node's requests to any executor.
	Waited, ClientWaited time.Duration
	// Running is the time that programs have run in batches, and LongRunning the time in which any ran in the background.
	Running, LongRunning time.Duration
	// Claims and JournalBytes are zero unless the node is an executor.
	Claims, JournalBytes int64
	// Blocked counts this node's requests that wait for a key, and BlockedKeys the keys for which any
	// node's requests wait.
	Blocked, BlockedKeys int64
}

// counters are the sums of all executors that the node has run.
type counters struct {
	requests, commits, retries, takeovers atomic.Int64
	background, runs, handoffs            atomic.Int64
	perKey                                atomic.Int64
	// These are durations.
	waited, running atomic.Int64
	longRunning     stopwatch
}

// gauges describe an endpoint's present executor.
type gauges struct{ claims, journalBytes, blockedKeys atomic.Int64 }

func (g *gauges) reset() {
	g.claims.Store(0)
	g.journalBytes.Store(0)
	g.blockedKeys.Store(0)
}

// Stats returns the current figures.
func (l *Layer) Stats() Stats {
	c := &l.stats
	s := Stats{
		Moves:        l.client.Moves(),
		Handoffs:     c.handoffs.Load(),
		PerKey:       c.perKey.Load(),
		Requests:     c.requests.Load(),
		Commits:      c.commits.Load(),
		Retries:      c.retries.Load(),
		Takeovers:    c.takeovers.Load(),
		Background:   c.background.Load(),
		Runs:         c.runs.Load(),
		Waited:       time.Duration(c.waited.Load()),
		ClientWaited: l.client.Waited(),
		Running:      time.Duration(c.running.Load()),
		LongRunning:  c.longRunning.elapsed(),
		Blocked:      l.client.Blocked(),
	}
	for at := range l.endpoints.all() {
		if at.current.Load() != nil {
			s.Executor = true
			s.Journals = append(s.Journals, at.number)
		}
		s.Busy += at.busy.elapsed()
		s.Claims += at.gauges.claims.Load()
		s.JournalBytes += at.gauges.journalBytes.Load()
		s.BlockedKeys += at.gauges.blockedKeys.Load()
	}
	return s
}

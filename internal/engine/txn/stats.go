package txn

import (
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
)

// Stats describes one node's work as an executor, and its blocked clients.
type Stats struct {
	// Executor reports whether the node is the executor of any journal now, and Journals lists those.
	Executor bool
	Journals []claim.Journal
	// Moves counts this node's requests that were sent on to another journal, and Handoffs the keys and large
	// collections that its executors have given to one.
	Moves, Handoffs int64
	// These count since the node started. A retry executes a batch again after a conflict.
	Requests, Commits, Retries, Takeovers int64
	// Background counts the requests that were too long for a batch, and Runs all runs of programs in batches.
	Background, Runs int64
	// Busy is the time spent on batches, and Waited the time for which requests have waited for theirs to start.
	// Running is the part of Busy in which programs have run.
	Busy, Waited, Running time.Duration
	// Executing counts the programs that are running in the background now.
	Executing int64
	// Claims and JournalBytes are zero unless the node is an executor.
	Claims, JournalBytes int64
	// Blocked counts this node's requests that wait for a key, and BlockedKeys the keys for which any
	// node's requests wait.
	Blocked, BlockedKeys int64
}

type counters struct {
	requests, commits, retries, takeovers     atomic.Int64
	background, runs, busy, waited, executing atomic.Int64
	blocked, moves, handoffs, running         atomic.Int64
}

// Stats returns the current figures. A nil Layer has none.
func (l *Layer) Stats() Stats {
	if l == nil {
		return Stats{}
	}
	c := &l.stats
	s := Stats{
		Requests: c.requests.Load(), Commits: c.commits.Load(), Retries: c.retries.Load(), Takeovers: c.takeovers.Load(),
		Background: c.background.Load(), Runs: c.runs.Load(), Busy: time.Duration(c.busy.Load()), Waited: time.Duration(c.waited.Load()),
		Executing: c.executing.Load(), Blocked: c.blocked.Load(), Moves: c.moves.Load(), Handoffs: c.handoffs.Load(),
		Running: time.Duration(c.running.Load()),
	}
	for at := range l.endpoints.all() {
		if at.router.active() != nil {
			s.Executor, s.Journals = true, append(s.Journals, at.number)
		}
		s.Claims, s.JournalBytes, s.BlockedKeys = s.Claims+at.claims.Load(), s.JournalBytes+at.journalBytes.Load(), s.BlockedKeys+at.blockedKeys.Load()
	}
	return s
}

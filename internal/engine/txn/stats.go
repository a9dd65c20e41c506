package txn

import (
	"sync/atomic"
	"time"
)

// Stats describes one node's work as the executor, and its blocked clients.
type Stats struct {
	// Executor reports whether the node is the executor now.
	Executor bool
	// These count since the node started. A retry executes a batch again after a conflict.
	Requests, Commits, Retries, Takeovers int64
	// Background counts the requests that were too long for a batch, and Runs all runs of programs in batches.
	Background, Runs int64
	// Busy is the time spent on batches, and Waited the time for which requests have waited for theirs to start.
	Busy, Waited time.Duration
	// Executing counts the programs that are running in the background now.
	Executing int64
	// Claims and JournalBytes are zero unless the node is the executor.
	Claims, JournalBytes int64
	// Blocked counts this node's requests that wait for a key, and BlockedKeys the keys for which any
	// node's requests wait.
	Blocked, BlockedKeys int64
}

type counters struct {
	requests, commits, retries, takeovers      atomic.Int64
	background, runs, busy, waited, executing  atomic.Int64
	claims, journalBytes, blocked, blockedKeys atomic.Int64
}

// Stats returns the current figures. A nil Layer has none.
func (l *Layer) Stats() Stats {
	if l == nil {
		return Stats{}
	}
	c := &l.stats
	return Stats{
		Executor: l.router.active() != nil,
		Requests: c.requests.Load(), Commits: c.commits.Load(), Retries: c.retries.Load(), Takeovers: c.takeovers.Load(),
		Background: c.background.Load(), Runs: c.runs.Load(), Busy: time.Duration(c.busy.Load()), Waited: time.Duration(c.waited.Load()),
		Executing: c.executing.Load(), Claims: c.claims.Load(), JournalBytes: c.journalBytes.Load(), Blocked: c.blocked.Load(), BlockedKeys: c.blockedKeys.Load(),
	}
}

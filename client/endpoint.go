package client

import (
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// avoidAfterFailure is how long other nodes are preferred to one that has just failed.
const avoidAfterFailure = time.Second

// roundBackoff is the pause before a request tries all nodes again.
var roundBackoff = sleep.Backoff{First: 50 * time.Millisecond, Max: time.Second}

// endpoint is a node's address and its backoff state.
type endpoint struct {
	url    string // without a trailing slash
	scheme string
	base   string // escaped path prefix at a proxy, without a trailing slash

	// After a failure, other nodes are preferred until avoidUntil. retryAt is when the node's Retry-After delay
	// ends. Both are in Unix nanoseconds.
	avoidUntil, retryAt atomic.Int64
}

func (e *endpoint) String() string { return e.url }

// recordFailure records an attempt that failed at now. after is the node's Retry-After delay, or 0.
func (e *endpoint) recordFailure(now time.Time, after time.Duration) {
	e.avoidUntil.Store(now.Add(max(after, avoidAfterFailure)).UnixNano())
	e.retryAt.Store(now.Add(after).UnixNano())
}

// pick returns the node for a request's next attempt, and how long to wait before sending it. start is the index
// of the request's first node, and attempt counts from 0.
//
// Nodes are tried round-robin, skipping those that failed recently. If all did, pick chooses the one whose
// penalty ends first. The first attempt never waits. Later ones honor Retry-After, and back off exponentially
// once every node has been tried.
func pick(nodes []*endpoint, start, attempt int, now time.Time) (*endpoint, time.Duration) {
	var best *endpoint
	for i := range nodes {
		n := nodes[(start+attempt+i)%len(nodes)]
		if n.avoidUntil.Load() <= now.UnixNano() {
			best = n
			break
		}
		if best == nil || n.avoidUntil.Load() < best.avoidUntil.Load() {
			best = n
		}
	}
	if attempt == 0 {
		return best, 0
	}
	wait := max(0, time.Duration(best.retryAt.Load()-now.UnixNano()))
	if round := attempt / len(nodes); round > 0 {
		wait = max(wait, roundBackoff.Delay(round-1))
	}
	return best, wait
}

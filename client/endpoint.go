package client

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// avoidAfterFailure is how long other nodes are preferred to one that has just failed.
const avoidAfterFailure = time.Second

// roundBackoff is the pause before a request tries all nodes again.
var roundBackoff = sleep.Backoff{First: 50 * time.Millisecond, Max: time.Second}

// The states of an endpoint. Any answer makes it responsive.
const (
	responsive int32 = iota
	suspected        // It has kept an attempt waiting.
	silent           // A probe of it has failed too.
)

// endpoint is a node's address and its backoff state.
type endpoint struct {
	url    string // without a trailing slash
	scheme string
	name   string // host:port if the host is a DNS name, or else ""
	base   string // escaped path prefix at a proxy, without a trailing slash

	// After a failure, other nodes are preferred until avoidUntil. retryAt is when the node's Retry-After delay
	// ends. Both are in Unix nanoseconds.
	avoidUntil, retryAt atomic.Int64
	rejecting           atomic.Bool // Its latest failure was an error response.

	state      atomic.Int32
	answeredAt atomic.Int64                // in Unix nanoseconds, or 0 if it has never answered
	lastProbe  atomic.Pointer[probeResult] // nil until it has answered a probe
	probeWait  atomic.Pointer[poolWait]    // that of its latest probe, or nil if probes cannot wait
}

func (e *endpoint) String() string { return e.url }

// recordAnswer records that the node has just sent a response.
func (e *endpoint) recordAnswer() {
	e.answeredAt.Store(time.Now().UnixNano())
	e.state.Store(responsive)
}

func (e *endpoint) hasAnswered() bool { return e.answeredAt.Load() != 0 }

func (e *endpoint) lastAnswer() time.Time { return time.Unix(0, e.answeredAt.Load()) }

func (e *endpoint) answeredSince(t time.Time) bool { return !e.lastAnswer().Before(t) }

// recordFailure records an attempt that failed at now.
func (e *endpoint) recordFailure(now time.Time, f *failure) {
	e.avoidUntil.Store(now.Add(max(f.after, avoidAfterFailure)).UnixNano())
	e.retryAt.Store(now.Add(f.after).UnixNano())
	e.rejecting.Store(f.rejected)
}

// leastRecentlyFailed returns the node whose penalty ends first, or the first such node from index start. It prefers
// any other node to a silent one as long as some node sends error responses.
func leastRecentlyFailed(nodes []*endpoint, start int) *endpoint {
	skipSilent := slices.ContainsFunc(nodes, func(n *endpoint) bool { return n.rejecting.Load() })
	penalty := func(n *endpoint) int64 {
		if skipSilent && n.state.Load() == silent {
			return math.MaxInt64
		}
		return n.avoidUntil.Load()
	}
	best := nodes[start%len(nodes)]
	for i := range nodes {
		if n := nodes[(start+i)%len(nodes)]; penalty(n) < penalty(best) {
			best = n
		}
	}
	return best
}

// pick returns the node for a request's next attempt, and how long to wait before sending it. start is the index
// of the request's first node, and attempt counts from 0.
//
// Available nodes are tried round-robin, and the others only if there is none. The first attempt never waits. Later
// ones honor Retry-After, and back off exponentially once every node has been tried.
func (c *Client) pick(nodes []*endpoint, start, attempt int, now time.Time) (*endpoint, time.Duration) {
	best := c.prober.nextAvailable(nodes, start+attempt, now)
	if best == nil {
		best = leastRecentlyFailed(nodes, start+attempt)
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

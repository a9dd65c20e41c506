// Package origin is the client's side of transactions. It sends a node's requests to the executors, and sends them
// again until it has their results, so that each request runs at most once.
//
// A node has one Client, which has an Origin for each journal that it uses. An Origin sends the calls that have
// queued up as one frame, and has one frame in flight.
//
// Two kinds of request are built on that: plain operations that meet a claim (divert.go), and imports of large
// collections (importer.go). limit.go decides how large a transaction may be.
package origin

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// Request is a transaction.
type Request struct {
	Program string
	Args    [][]byte
	// Keys is about how many keys it uses. Large transactions get more time.
	Keys int
	// Group is that of the keys that it is expected to use. A wrong one costs only time.
	Group format.Group
	// Script is a hash of the first script that it runs, or 0. A script may use keys that Keys does not count.
	Script uint32
	// Extensible says that the caller sends the request again after a NeedsTimeError.
	Extensible bool
	// Waiter is the caller of a program that may block. Without it, blocking fails with ErrUnblocked.
	Waiter Waiter
	// Detour applies while its journal is down.
	Detour Detour
	// ReadOnly lets it take the detour even if an executor may have received it.
	ReadOnly bool
	// CopyLimit may be zero.
	CopyLimit format.CopyLimit
	// LeavesNoClaims is as in format.Request.
	LeavesNoClaims bool
}

// Timeout returns how long the request may take, not counting the time for which it is blocked.
func (r *Request) Timeout() time.Duration {
	return timelimit.Of(format.RequestTimeout) + time.Duration(r.Keys)*format.TimePerKey
}

// Waiter tells when a request should stop waiting. Its methods are called on the goroutine that has made the request.
type Waiter interface {
	// Gone returns a channel that is closed once nobody can receive the answer. It is called if the
	// program blocks or is slow to start.
	Gone() <-chan struct{}
	// Expired returns a channel that is closed when the wait times out. It is called once the program has blocked,
	// and must not wait.
	Expired() <-chan struct{}
}

// Node reaches the executors.
type Node interface {
	Name() string
	// Enabled returns nil if the node runs transactions.
	Enabled() error
	Replicas(key []byte) []string
	SendOn(ctx context.Context, name string, channel uint8, message []byte) ([]byte, error)
}

// Client sends all requests of a node. It is safe for concurrent use.
type Client struct {
	Node   Node
	Memory *work.Pool
	Homes  *storage.Homes
	Limits *Limits
	// Outages may be nil.
	Outages *storage.OutageDetector
	// Delays may be nil. It must be cheap.
	Delays func() Delays
	// At returns the origin of a journal. On first use, it creates one with NewOrigin and runs it.
	At func(claim.Journal) *Origin

	// mu guards all origins and their calls, because calls move between origins.
	mu      sync.Mutex
	origins [claim.Journals]atomic.Pointer[Origin]

	blocked, moves atomic.Int64
	waited         atomic.Int64 // a duration
}

// Blocked counts the requests that are waiting for a key.
func (c *Client) Blocked() int64 { return c.blocked.Load() }

// Waited sums the time that requests have waited for executors, without the time for which they were blocked.
func (c *Client) Waited() time.Duration { return time.Duration(c.waited.Load()) }

// Moves counts the requests that were sent on to another journal.
func (c *Client) Moves() int64 { return c.moves.Load() }

// For returns the origin at which a group's requests start.
func (c *Client) For(g format.Group) *Origin { return c.At(c.Homes.Start(g)) }

// Do runs a transaction at most once, and returns its program's answer. ctx does not limit the time for which it
// is blocked. The outcome is unknown after peer.ErrUnavailable without peer.ErrNotSent. After any other error,
// nothing was changed.
func (c *Client) Do(ctx context.Context, req Request) ([]byte, error) {
	answer, err := c.DoInParts(ctx, req)
	return answer.Join(), err
}

// DoInParts is like Do, without the copy that joins the parts of a large answer.
func (c *Client) DoInParts(ctx context.Context, req Request) (format.Answer, error) {
	if err := c.Node.Enabled(); err != nil {
		return format.Answer{}, err
	}
	return c.For(req.Group).doInParts(ctx, req)
}

// Each calls f for the origins of all given journals at once, and waits for it.
func (c *Client) Each(journals []claim.Journal, f func(i int, o *Origin)) {
	origins := make([]*Origin, len(journals))
	for i, j := range journals {
		origins[i] = c.At(j)
	}
	var calls sync.WaitGroup
	for i, o := range origins {
		calls.Go(func() { f(i, o) })
	}
	calls.Wait()
}

// Load describes a node's use of an executor.
type Load struct {
	// Calls counts the requests in progress at all journals, except for blocked ones.
	Calls int
	// Exchanged is when the last frame to the executor ended, and Failed says whether that failed.
	Exchanged time.Time
	Failed    bool
}

// Load returns the present load.
func (o *Origin) Load() Load {
	c := o.client
	c.mu.Lock()
	defer c.mu.Unlock()
	load := Load{Calls: -int(c.blocked.Load()), Exchanged: o.exchanged, Failed: o.lastErr != nil}
	for j := range c.origins {
		if other := c.origins[j].Load(); other != nil {
			load.Calls += len(other.calls)
		}
	}
	return load
}

// withDeadline gives a context a timeout unless it has one.
func withDeadline(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if _, limited := ctx.Deadline(); limited {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

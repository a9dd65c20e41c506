// Package burst generates the load of the overload tests and benchmarks. Its requests start on schedule, whatever
// has happened to earlier ones. It runs on the real clock and on a simulated one.
//
// [Run] is the overload test itself. It checks what the clients and the operator of an overloaded cluster see.
package burst

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// This is the shape of a burst, which docs/design/benchmarks.md states. The loads are multiples of the capacity.
const (
	NormalLoad = 0.4
	PeakLoad   = 3.0
	Seconds    = 10

	attempts = 4
)

// Clients describes how requests are sent.
type Clients struct {
	// Attempt sends a request once, and is called concurrently. All attempts of a request get the same seed.
	Attempt func(ctx context.Context, seed uint64, timeout time.Duration) error
	// Timeout is how long a client waits for one attempt.
	Timeout time.Duration
	// MaxBackoff is the longest random pause before another attempt.
	MaxBackoff time.Duration
	// Pool limits the requests in progress, unless it is 0. Further ones fail without being sent.
	Pool int
}

// ClosedLoop runs count clients that each wait for a reply before their next request. It returns the successful
// requests per second, and also one of the errors if any request failed.
func (c Clients) ClosedLoop(ctx context.Context, count int, length, timeout time.Duration) (float64, error) {
	var successes atomic.Int64
	var clients sync.WaitGroup
	failures := make([]error, count)
	began := time.Now()
	for i := range count {
		clients.Go(func() {
			for time.Since(began) < length && ctx.Err() == nil {
				if err := c.Attempt(ctx, rand.Uint64(), timeout); err != nil {
					failures[i] = err
					time.Sleep(time.Millisecond) // Immediate failures would keep a simulated clock from advancing.
					continue
				}
				successes.Add(1)
			}
		})
	}
	clients.Wait()
	return float64(successes.Load()) / time.Since(began).Seconds(), cmp.Or(failures...)
}

// Second counts what happened in one second of the load.
type Second struct {
	// Started and Completed count the requests that started, and that succeeded, during this second.
	Started, Completed int
	// Due counts the requests that were scheduled for this second. The remaining fields are about those.
	Due int
	// Prompt counts the successes within one timeout.
	Prompt         int
	FailedAttempts int
}

// Sum adds up the counts of several seconds.
func Sum(seconds []Second) (total Second) {
	for _, s := range seconds {
		total.Started += s.Started
		total.Completed += s.Completed
		total.Due += s.Due
		total.Prompt += s.Prompt
		total.FailedAttempts += s.FailedAttempts
	}
	return total
}

// Result is the outcome of all load that a generator has offered.
type Result struct {
	Seconds []Second
	// Lag is the 99th percentile of how late requests started.
	Lag time.Duration
}

// Generator follows one schedule of requests. Its methods must not be called concurrently.
type Generator struct {
	clients   Clients
	began     time.Time
	scheduled time.Duration
	requests  sync.WaitGroup

	mu         sync.Mutex // It guards the rest.
	seconds    []Second
	lags       []time.Duration
	inProgress int
}

// NewGenerator returns a generator whose schedule begins now.
func NewGenerator(c Clients) *Generator { return &Generator{clients: c, began: time.Now()} }

// Offer continues the schedule for some seconds, with rate requests in each. It returns once the last of them has
// started. Failed requests are retried unless ctx is done.
func (g *Generator) Offer(ctx context.Context, rate float64, seconds int) {
	count := max(1, int(rate+0.5))
	for range seconds {
		for i := range count {
			due := g.scheduled + time.Duration(i)*time.Second/time.Duration(count)
			if early := due - time.Since(g.began); early > 0 {
				time.Sleep(max(early, time.Millisecond)) // Shorter sleeps would waste CPU time.
			}
			g.requests.Go(func() { g.request(ctx, due) })
		}
		g.scheduled += time.Second
	}
}

// Wait waits for the requests in progress. At least one second of load must have been offered.
func (g *Generator) Wait() Result {
	g.requests.Wait()
	slices.Sort(g.lags)
	return Result{Seconds: g.seconds[:g.scheduled/time.Second], Lag: g.lags[len(g.lags)*99/100]}
}

func (g *Generator) request(ctx context.Context, due time.Duration) {
	if !g.start(due) {
		return
	}
	failures, succeeded := g.clients.send(ctx)
	g.finish(due, failures, succeeded)
}

// send makes the attempts of one request.
func (c Clients) send(ctx context.Context) (failures int, succeeded bool) {
	seed := rand.Uint64()
	for c.Attempt(ctx, seed, c.Timeout) != nil {
		failures++
		if failures == attempts || ctx.Err() != nil {
			return failures, false
		}
		if c.MaxBackoff > 0 {
			time.Sleep(rand.N(c.MaxBackoff))
		}
	}
	return failures, true
}

// start records the start of a request. It returns false if the pool is full.
func (g *Generator) start(due time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Since(g.began)
	g.lags = append(g.lags, now-due)
	g.secondAt(due).Due++
	g.secondAt(now).Started++
	if g.clients.Pool > 0 && g.inProgress == g.clients.Pool {
		return false
	}
	g.inProgress++
	return true
}

func (g *Generator) finish(due time.Duration, failures int, succeeded bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inProgress--
	g.secondAt(due).FailedAttempts += failures
	if !succeeded {
		return
	}
	now := time.Since(g.began)
	g.secondAt(now).Completed++
	if now-due < g.clients.Timeout {
		g.secondAt(due).Prompt++
	}
}

// secondAt returns the counts of a point in the schedule. The caller holds mu.
func (g *Generator) secondAt(offset time.Duration) *Second {
	index := int(offset / time.Second)
	for len(g.seconds) <= index {
		g.seconds = append(g.seconds, Second{})
	}
	return &g.seconds[index]
}

package main

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/internal/tool/launch"
)

// docs/design/benchmarks.md states these.
const (
	normalLoad, burstLoad = 0.4, 3.0 // as multiples of the capacity

	// These are in seconds. The load goes on for a timeout after the last request whose outcome counts.
	burstStart      = 5
	burstSeconds    = 10
	burstEnd        = burstStart + burstSeconds
	recoverySeconds = 22
	timeoutSeconds  = 3
	loadSeconds     = burstEnd + recoverySeconds + timeoutSeconds

	burstAttempts = 4
	maxBackoff    = 200 * time.Millisecond
	poolSize      = 3000 // With a pool, a request fails at once if this many are in progress.
)

func plannedLoad(second int) float64 {
	if second >= burstStart && second < burstEnd {
		return burstLoad
	}
	return normalLoad
}

// burstSecond is what happened in one second of the load.
type burstSecond struct {
	Started, Completed float64 // requests that started, and that succeeded, in this second
	CPU                float64 // the generator's, in seconds

	Due       float64 // requests that were planned for this second
	Succeeded float64 // those of Due that succeeded at any time
	Prompt    float64 // those of Due that succeeded within one timeout
}

type burstResult struct {
	Capacity   closedLoop
	Seconds    [loadSeconds]burstSecond
	Lag        time.Duration // the 99th percentile of how late requests started
	InProgress int           // the most requests at once
	Exhausted  int           // attempts for which the generator had no port, descriptor or buffer
}

// generator is the clients of one cluster.
type generator struct {
	cluster *cluster
	send    sender
	pooled  bool
	began   time.Time

	mu         sync.Mutex // guards the rest
	result     burstResult
	lags       samples // in nanoseconds
	inProgress int
}

// burst runs the open loop: requests start on schedule, whatever has happened to earlier ones.
func (g *generator) burst(ctx context.Context, capacity closedLoop) (burstResult, error) {
	g.result.Capacity = capacity
	g.began = time.Now()
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for second := range loadSeconds {
		before, beforeErr := cpuTime(os.Getpid())
		count := int(plannedLoad(second)*capacity.Rate + 0.5)
		for i := range count {
			due := time.Duration(second)*time.Second + time.Duration(i)*time.Second/time.Duration(count)
			if early := due - time.Since(g.began); early > 0 {
				time.Sleep(max(early, time.Millisecond)) // Shorter sleeps would waste CPU time.
			}
			requests.Go(func() { g.request(ctx, due) })
		}
		after, err := cpuTime(os.Getpid())
		if err := cmp.Or(beforeErr, err, ctx.Err()); err != nil {
			return burstResult{}, err
		}
		g.mu.Lock()
		g.result.Seconds[second].Due = float64(count)
		g.result.Seconds[second].CPU = (after - before).Seconds()
		g.mu.Unlock()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.result.Lag = time.Duration(g.lags.quantile(0.99))
	return g.result, nil
}

func (g *generator) request(ctx context.Context, due time.Duration) {
	if g.start(due) {
		g.finish(due, g.sendWithRetries(ctx))
	}
}

// start records the start of a request. It returns false if the pool is full.
func (g *generator) start(due time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Since(g.began)
	g.lags = append(g.lags, float64(now-due))
	if second := now / time.Second; second < loadSeconds {
		g.result.Seconds[second].Started++
	}
	if g.pooled && g.inProgress == poolSize {
		return false
	}
	g.inProgress++
	g.result.InProgress = max(g.result.InProgress, g.inProgress)
	return true
}

func (g *generator) sendWithRetries(ctx context.Context) (succeeded bool) {
	seed := rand.Uint64()
	for attempt := 1; ; attempt++ {
		err := g.send(ctx, seed, time.Now().Add(timeoutSeconds*time.Second))
		if err == nil {
			return true
		}
		if isExhaustion(err) {
			g.mu.Lock()
			g.result.Exhausted++
			g.mu.Unlock()
		}
		if attempt == burstAttempts || launch.Sleep(ctx, rand.N(maxBackoff)) != nil {
			return false
		}
	}
}

func isExhaustion(err error) bool {
	causes := []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.EADDRNOTAVAIL, syscall.EADDRINUSE, syscall.ENOBUFS, syscall.ENOMEM}
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && slices.Contains(causes, errno)
}

func (g *generator) finish(due time.Duration, succeeded bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inProgress--
	now := time.Since(g.began)
	if !succeeded || now >= loadSeconds*time.Second {
		return
	}
	g.result.Seconds[now/time.Second].Completed++
	planned := &g.result.Seconds[due/time.Second]
	planned.Succeeded++
	if now-due < timeoutSeconds*time.Second {
		planned.Prompt++
	}
}

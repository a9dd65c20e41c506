package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/burst"
)

// docs/design/benchmarks.md states these.
const (
	// These are in seconds. The load goes on for a timeout after the last request whose outcome counts.
	burstStart      = 5
	burstEnd        = burstStart + burst.Seconds
	recoverySeconds = 22
	timeoutSeconds  = 3
	loadSeconds     = burstEnd + recoverySeconds + timeoutSeconds

	maxBackoff = 200 * time.Millisecond
	poolSize   = 3000 // With a pool, a request fails at once if this many are in progress.
)

func plannedLoad(second int) float64 {
	if second >= burstStart && second < burstEnd {
		return burst.PeakLoad
	}
	return burst.NormalLoad
}

type burstResult struct {
	burst.Result
	Capacity  closedLoop
	CPU       float64 // It is the generator's, in its busiest second.
	Exhausted int64   // It counts the attempts for which the generator had no port, descriptor or buffer.
}

// burstRun is the clients of one cluster.
type burstRun struct {
	cluster   *cluster
	send      sender
	pooled    bool
	exhausted atomic.Int64
}

func (b *burstRun) clients() burst.Clients {
	c := burst.Clients{Attempt: b.attempt, Timeout: timeoutSeconds * time.Second, MaxBackoff: maxBackoff}
	if b.pooled {
		c.Pool = poolSize
	}
	return c
}

func (b *burstRun) attempt(ctx context.Context, seed uint64, timeout time.Duration) error {
	err := b.send(ctx, seed, time.Now().Add(timeout))
	if isExhaustion(err) {
		b.exhausted.Add(1)
	}
	return err
}

// measure offers the planned load, and meters this process meanwhile.
func (b *burstRun) measure(ctx context.Context, capacity closedLoop) (burstResult, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	result := burstResult{Capacity: capacity}
	generator := burst.NewGenerator(b.clients())
	for second := range loadSeconds {
		before, beforeErr := cpuTime(os.Getpid())
		generator.Offer(ctx, plannedLoad(second)*capacity.Rate, 1)
		after, err := cpuTime(os.Getpid())
		if err := cmp.Or(beforeErr, err, ctx.Err()); err != nil {
			return result, err
		}
		result.CPU = max(result.CPU, (after - before).Seconds())
	}
	stop()
	result.Result = generator.Wait()
	result.Exhausted = b.exhausted.Load()
	return result, nil
}

func isExhaustion(err error) bool {
	causes := []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.EADDRNOTAVAIL, syscall.EADDRINUSE, syscall.ENOBUFS, syscall.ENOMEM}
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && slices.Contains(causes, errno)
}

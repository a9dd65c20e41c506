package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

const (
	burstQuota = 0.1 // each node's fraction of a CPU, unless the capacity is then too high

	// These are the highest capacities, per second, that a generator can overload. Without a pool, all requests
	// of the burst may hold a descriptor at once: 30 times the capacity.
	maxPooledCapacity   = 4000
	maxUnpooledCapacity = 600
)

// closedLoop is the result of clients that each wait for a reply before their next request.
type closedLoop struct {
	Rate      float64 // successful requests per second
	Clients   int
	Quota     float64 // each node's fraction of a CPU
	QuotaUsed float64 // by the busiest node, as a fraction of Quota
}

// calibrate limits the nodes' CPU, and returns their capacity. It lowers the quota until the generator can overload them.
func (b *burstRun) calibrate(ctx context.Context) (closedLoop, error) {
	limit := float64(maxUnpooledCapacity)
	if b.pooled {
		limit = maxPooledCapacity
	}
	for quota := burstQuota; ; {
		if err := b.cluster.limitCPU(quota); err != nil {
			return closedLoop{}, err
		}
		best, err := b.bestClosedLoop(ctx, quota, limit)
		if err != nil || best.Rate <= limit {
			return best, err
		}
		quota *= max(0.5, 0.9*limit/best.Rate) // A larger step overshoots, because idle nodes need CPU time too.
	}
}

// bestClosedLoop tries more and more clients. It stops early at a rate above the limit, or if clients would time out.
func (b *burstRun) bestClosedLoop(ctx context.Context, quota, limit float64) (best closedLoop, err error) {
	warmUp, err := b.runClosedLoop(ctx, quota, 64, time.Second)
	if err != nil || warmUp.Rate > limit {
		return warmUp, err
	}
	for clients := 32; clients <= 512; clients *= 4 {
		result, err := b.runClosedLoop(ctx, quota, clients, 4*time.Second)
		if err != nil {
			return best, err
		}
		if result.Rate > best.Rate {
			best = result
		}
		nextLatency := float64(4*clients) / best.Rate
		if best.Rate > limit || nextLatency > 0.75*timeoutSeconds {
			break
		}
	}
	return best, nil
}

func (b *burstRun) runClosedLoop(ctx context.Context, quota float64, clients int, length time.Duration) (closedLoop, error) {
	before, err := b.cluster.cpuByNode()
	if err != nil {
		return closedLoop{}, err
	}
	began := time.Now()
	rate, failure := b.clients().ClosedLoop(ctx, clients, length, requestTimeout)
	seconds := time.Since(began).Seconds()
	used, cpuErr := b.cluster.cpuByNode()
	if err := cmp.Or(ctx.Err(), cpuErr); err != nil {
		return closedLoop{}, err
	}
	if rate == 0 {
		return closedLoop{}, errors.Join(errors.New("no request succeeded"), failure)
	}
	for node := range used {
		used[node] -= before[node]
	}
	return closedLoop{Rate: rate, Clients: clients, Quota: quota, QuotaUsed: slices.Max(used) / seconds / quota}, nil
}

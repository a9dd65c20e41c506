package peer

import (
	"context"
	"math"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// A peer whose disk hangs for reads still sends heartbeats, takes writes and transfers cached values. So a read under
// [timelimit.WithPatience] counts only the bytes of a large reply on its own lane as progress.

// patience tracks how long a call may still wait. The zero value has no limit.
type patience struct {
	lane  *lane
	limit time.Duration
	began int64 // the client's age when the call was queued
}

// patienceFor returns the patience of a call that has just been queued.
func (c *Client) patienceFor(ctx context.Context, p *pending) patience {
	if p.lane.id != ReplicaReads {
		return patience{}
	}
	limit := timelimit.Patience(ctx)
	if limit == 0 {
		return patience{}
	}
	return patience{lane: p.lane, limit: limit + timelimit.ForTransfer(p.size), began: c.age(time.Now())}
}

// left returns how much longer the call may wait without progress.
func (p patience) left() time.Duration {
	if p.limit == 0 {
		return math.MaxInt64
	}
	idle := p.lane.c.age(time.Now()) - max(p.began, p.lane.downloaded.Load())
	return p.limit - time.Duration(idle)
}

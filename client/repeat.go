package client

// A write that may have been applied is repeated by these rules:
//
//  1. An unconditional renewal may be repeated. So may other unconditional writes, with Options.RepeatWrites.
//  2. Such a renewal makes brief attempts for as long as it can move to another node. A brief attempt gives its
//     node less time than the watchdog needs to abandon it. The last attempts have the whole time limit,
//     so the renewal also succeeds in a slow cluster.
//  3. By default, a renewal is repeated only after a brief attempt, and only once that has expired. A node that resumes
//     after a pause would otherwise set the old expiry, and delete a key that has since been renewed or replaced.

import (
	"context"
	"time"
)

// repeatable reports whether it is safe to retry r after the failure f, from the time f.repeatAt.
func (c *Client) repeatable(r *request, f *failure) bool {
	switch {
	case r.upload != nil && !r.upload.withdraw():
		return false
	case !r.write || !f.unclear:
		return true
	case r.conditional || r.stream:
		return false
	}
	return c.repeatWrites || c.isBrief(r)
}

// isBrief reports whether the current attempt of r is brief.
func (c *Client) isBrief(r *request) bool {
	return r.renewal && !r.conditional && r.failover.movable && len(r.failover.nodes) > 1
}

// nodeLimit returns how long a node has to start the write of the attempt that runs under ctx, or 0 for the node's own
// limit. That ends before the attempt does, and leaves 10% of the time for the response.
func nodeLimit(ctx context.Context, brief bool) time.Duration {
	end, isLimited := ctx.Deadline()
	var left time.Duration
	switch {
	case isLimited && brief:
		left = min(time.Until(end), 2*patienceOf(ctx))
	case isLimited:
		left = time.Until(end)
	case brief:
		left = 2 * patienceOf(ctx)
	default:
		return 0
	}
	return max(left*9/10, time.Millisecond).Round(time.Millisecond)
}

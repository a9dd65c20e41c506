package coordinator

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A disk can hang for reads while it still takes writes. Its node then responds, and its store does not count as stalled.
//
//  1. A read that other replicas could serve waits only readPatience for one replica; see timelimit.WithPatience.
//  2. That replica is then overdue, and reads ask it only if the others do not suffice. So a request waits once, and most
//     do not wait at all. This also applies to the node's own replica.
const (
	readPatience = time.Second
	overdueFor   = 10 * time.Second
)

// overdueReplicas remembers the replicas that have kept a read waiting. The zero value has none. It is safe for concurrent use.
type overdueReplicas struct {
	mu    sync.Mutex                           // It serializes the changes of until.
	until atomic.Pointer[map[uint64]time.Time] // by storage ID; replaced as a whole
}

// add makes a replica overdue from now on.
func (o *overdueReplicas) add(storage uint64, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	next := map[uint64]time.Time{}
	if until := o.until.Load(); until != nil {
		maps.Copy(next, *until)
	}
	maps.DeleteFunc(next, func(_ uint64, until time.Time) bool { return !now.Before(until) })
	next[storage] = now.Add(overdueFor)
	o.until.Store(&next)
}

func (o *overdueReplicas) has(storage uint64, now time.Time) bool {
	until := o.until.Load()
	return until != nil && now.Before((*until)[storage])
}

// overdueAmong returns the overdue replicas of a plan.
func (c *Coordinator) overdueAmong(plan *topology.ReplicaPlan) (overdue quorum.Mask) {
	for at, m := range plan.Members {
		if c.Transport.isOverdue(m) {
			overdue = overdue.With(at)
		}
	}
	return overdue
}

// overdueLast returns the indexes of some of a plan's members, with the overdue ones at the end.
func (c *Coordinator) overdueLast(plan *topology.ReplicaPlan, members quorum.Mask) (order []int) {
	overdue := c.overdueAmong(plan)
	for _, group := range []quorum.Mask{members &^ overdue, members & overdue} {
		for at := range plan.Members {
			if group.Has(at) {
				order = append(order, at)
			}
		}
	}
	return order
}

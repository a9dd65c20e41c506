package recent

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// All replicas of a partition notice the same difference, and one walk usually removes it for all of them. So a replica
// takes part in one walk of a large partition at a time. Turns only save work: nothing is wrong if two walks overlap.

const (
	// turnLength is how long a turn lasts if its owner does not release it, and the longest wait for one.
	turnLength = 30 * time.Second
	// releaseTimeout bounds the attempt to release a turn.
	releaseTimeout = time.Second
)

var turnBackoff = sleep.Backoff{First: 10 * time.Millisecond, Max: 250 * time.Millisecond}

// turns records which partitions of the local replica are being walked.
type turns struct {
	mu   sync.Mutex // guards held
	held map[int]turn
}

type turn struct {
	owner uint64
	until time.Time
}

// serve returns false if the turn has another owner.
func (t *turns) serve(req turnRequest) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if current := t.held[req.Partition]; current.owner != req.Owner && time.Now().Before(current.until) {
		return false
	}
	if req.Release {
		delete(t.held, req.Partition)
		return true
	}
	if t.held == nil {
		t.held = map[int]turn{}
	}
	t.held[req.Partition] = turn{owner: req.Owner, until: time.Now().Add(turnLength)}
	return true
}

// TakeTurn waits until neither replica takes part in another walk of a partition. It returns without the turn if that
// takes too long or a replica does not answer. The caller calls release in any case.
func (p *Pair) TakeTurn(ctx context.Context, partition int) (release func()) {
	replicas := []AskFunc{p.local.Source.Answer, p.remote.Ask}
	if p.remote.Name < p.local.Name { // A common order prevents deadlocks.
		slices.Reverse(replicas)
	}
	owner := rand.Uint64()
	waiting, cancel := context.WithTimeout(ctx, turnLength)
	defer cancel()
	for _, ask := range replicas {
		for range turnBackoff.Attempts(waiting) {
			reply, err := ask(ctx, Request{Turn: &turnRequest{Partition: partition, Owner: owner}})
			if err != nil || reply.Granted {
				break
			}
			timelimit.Heartbeat(ctx) // The replica answers, and is busy with the same partition.
		}
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		defer cancel()
		for _, ask := range replicas {
			_, _ = ask(ctx, Request{Turn: &turnRequest{Partition: partition, Owner: owner, Release: true}}) // It also expires.
		}
	}
}

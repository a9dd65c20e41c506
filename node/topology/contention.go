package topology

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// rankDelay staggers proposals. Members are ordered by name, and each waits this much longer than the previous
// one before it proposes a record.
const rankDelay = 500 * time.Millisecond

// contention counts the proposals of one caller that other proposals have interrupted.
type contention struct {
	version uint64 // the ring version that the proposals tried to replace
	losses  int
}

// follow resets the count of lost proposals when the ring version has changed.
func (c *contention) follow(s *State) {
	if c.version != s.Version() {
		*c = contention{version: s.Version()}
	}
}

// delay returns how long to let another member's Paxos round run undisturbed. It doubles with each lost
// proposal, so that it soon exceeds the duration of a round. Otherwise members with slow stores or links would
// interrupt each other forever.
func (c *contention) delay() time.Duration {
	return sleep.Backoff{First: rankDelay, Max: changeTimeout}.Delay(c.losses)
}

// giveWay backs off after a lost proposal, until the next version is decided or c.delay has passed. It then
// adds a random pause, so that waiting members do not all retry at once. It fails only if ctx is done.
func (k *Keeper) giveWay(ctx context.Context, c *contention) error {
	limited, cancel := context.WithTimeout(ctx, c.delay())
	defer cancel()
	_, _ = k.Wait(limited, func(s *State) bool { return s.Version() != c.version }) // The other proposer may have failed.
	sleep.For(ctx, rand.N(rankDelay))
	return ctx.Err()
}

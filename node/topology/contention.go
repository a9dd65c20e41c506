package topology

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// rankDelay is how much longer each member waits than the one before it, by name, before it
// proposes a record.
const rankDelay = 500 * time.Millisecond

// contention counts the proposals of one caller that other proposals have interrupted.
type contention struct {
	version uint64 // of the ring that the proposals were to replace
	losses  int
}

// follow forgets the losses once their vote is decided.
func (c *contention) follow(s *State) {
	if c.version != s.Version() {
		*c = contention{version: s.Version()}
	}
}

// delay returns the time to allow for another member's vote. It doubles with each loss, so that it
// soon exceeds the duration of a vote. Otherwise members with slow stores or links would
// interrupt each other forever.
func (c *contention) delay() time.Duration {
	return sleep.Backoff{First: rankDelay, Max: changeTimeout}.Delay(c.losses)
}

// giveWay waits after a loss until the vote is decided, or for the delay. A random pause then separates the
// members that have waited together. The only error is that of ctx.
func (k *Keeper) giveWay(ctx context.Context, c *contention) error {
	limited, cancel := context.WithTimeout(ctx, c.delay())
	defer cancel()
	_, _ = k.Wait(limited, func(s *State) bool { return s.Version() != c.version }) // The other proposer may have failed.
	sleep.For(ctx, rand.N(rankDelay))
	return ctx.Err()
}

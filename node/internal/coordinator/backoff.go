package coordinator

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	// maxRetries limits the retries of an operation that concurrent writes overtake.
	maxRetries = 100
	// backOffStep is how much the longest pause grows with each retry. These steps add up to a quarter of a second.
	backOffStep = 100 * time.Microsecond
	// maxPausedRounds limits a pause to that many rounds. That is enough for one of several competitors to finish.
	maxPausedRounds = 16
	// maxPause limits a pause however slow the rounds are, because the caller holds its keys' locks and its ring.
	maxPause = 4 * time.Second
)

// BackOff waits before the retry of an operation that a concurrent write has overtaken, and reports whether
// to make it. The pause is random, or coordinators would keep overtaking each other like the duelling
// proposers of Paxos.
//
// round is how long one of the caller's attempts takes, if those can overtake others, and otherwise 0. A competitor
// needs a pause of that length to finish, so the pauses are longer with slow stores or distant replicas.
func BackOff(ctx context.Context, retries int, round time.Duration) bool {
	if retries >= maxRetries {
		return false
	}
	forRounds := min(time.Duration(min(retries, maxPausedRounds))*round, maxPause)
	if deadline, ok := ctx.Deadline(); ok { // The retry needs time too.
		forRounds = min(forRounds, max(0, time.Until(deadline)/2))
	}
	pause := rand.N(1 + time.Duration(retries)*backOffStep + forRounds)
	return sleep.For(ctx, pause) && ctx.Err() == nil
}

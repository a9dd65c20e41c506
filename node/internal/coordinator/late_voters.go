package coordinator

import (
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// maxLatePause is how long a member that is always late prevents offers before it is tried again.
const maxLatePause = 10 * time.Second

// lateVoters remembers the members that have been slow to store an offer. Another member is late if it takes over twice as
// long as the first, as with a slower disk. A member counts as late for twice as long as that has gone on, so a single delay has no effect. The zero value
// has none. It is safe for concurrent use.
type lateVoters struct {
	mu        sync.RWMutex
	byStorage map[uint64]lateStreak
}

// lateStreak is a member's consecutive late votes.
type lateStreak struct{ since, avoidedUntil time.Time }

// note records a member's vote.
func (l *lateVoters) note(storage uint64, isLate bool, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !isLate {
		delete(l.byStorage, storage)
		return
	}
	streak, found := l.byStorage[storage]
	if !found {
		streak.since = now
	}
	streak.avoidedUntil = now.Add(min(2*now.Sub(streak.since), maxLatePause))
	l.set(storage, streak)
}

// avoid makes a member count as late at once, for as long as it takes to notice a store that hangs.
func (l *lateVoters) avoid(storage uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.set(storage, lateStreak{since: now, avoidedUntil: now.Add(replica.Silence)})
}

func (l *lateVoters) set(storage uint64, streak lateStreak) {
	if l.byStorage == nil {
		l.byStorage = map[uint64]lateStreak{}
	}
	l.byStorage[storage] = streak
}

// has reports whether a member counts as late.
func (l *lateVoters) has(storage uint64, now time.Time) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return now.Before(l.byStorage[storage].avoidedUntil)
}

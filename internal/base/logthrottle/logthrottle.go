// Package logthrottle keeps messages that repeat from filling the log.
package logthrottle

import (
	"maps"
	"sync"
	"time"
)

const (
	// Pause is how long the same is not logged again.
	Pause = time.Minute
	// maxLogged is how many different things are logged within Pause: strangers may be able
	// to make up ever new ones, such as addresses.
	maxLogged = 100
)

// Throttle knows what was logged lately. The zero Throttle knows of nothing, and is
// safe for concurrent use.
type Throttle struct {
	mu     sync.Mutex // guards logged
	logged map[string]time.Time
}

// Allow reports whether what is named may be logged: not within Pause after the last
// time that it was allowed, and not where maxLogged others were since.
func (t *Throttle) Allow(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if at, ok := t.logged[name]; ok && now.Sub(at) < Pause {
		return false
	}
	if len(t.logged) >= maxLogged {
		maps.DeleteFunc(t.logged, func(_ string, at time.Time) bool { return now.Sub(at) >= Pause })
	}
	if len(t.logged) >= maxLogged {
		return false
	}
	if t.logged == nil {
		t.logged = make(map[string]time.Time)
	}
	t.logged[name] = now
	return true
}

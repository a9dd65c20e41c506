// Package logthrottle keeps messages that repeat from filling the log.
package logthrottle

import (
	"maps"
	"sync"
	"time"
)

const (
	// Pause is the minimum time between repeats of a message.
	Pause = time.Minute
	// maxLogged limits the distinct messages per Pause, because unauthenticated clients could cause any number of
	// them, for example by changing their address.
	maxLogged = 100
)

// Throttle rate-limits log messages by name. The zero value is ready to use, and it is safe for concurrent use.
type Throttle struct {
	mu     sync.Mutex // guards logged
	logged map[string]time.Time
}

// Allow reports whether the named message may be logged now. It returns false if the same name, or maxLogged
// other names, were allowed within the last Pause.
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

// Package logging keeps a log from harming the program that writes it. A [Throttle] drops repeated messages, and a
// [Queue] keeps a slow reader from blocking the writers.
package logging

import (
	"maps"
	"sync"
	"time"
)

const (
	// throttlePause is how long the same is not logged again.
	throttlePause = time.Minute
	// maxLogged is how many different things are logged within throttlePause: strangers may be able
	// to make up ever new ones, such as addresses.
	maxLogged = 100
)

// Throttle knows what was logged lately. The zero Throttle knows of nothing, and is
// safe for concurrent use.
type Throttle struct {
	mu     sync.Mutex // guards logged
	logged map[string]time.Time
}

// Allow reports whether what is named may be logged: not within throttlePause after the last
// time that it was allowed, and not where maxLogged others were since.
func (t *Throttle) Allow(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if at, ok := t.logged[name]; ok && now.Sub(at) < throttlePause {
		return false
	}
	if len(t.logged) >= maxLogged {
		maps.DeleteFunc(t.logged, func(_ string, at time.Time) bool { return now.Sub(at) >= throttlePause })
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

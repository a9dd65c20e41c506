// Package suspend imitates a pause of the process in a synctest bubble, whose timers are otherwise never late.
package suspend

import (
	"context"
	"sync"
	"time"
)

// After returns a context that suspends a goroutine for length, when it first calls Err once delay has passed. So
// code that polls the context while it waits finds that much more time has elapsed than it has asked for.
func After(parent context.Context, delay, length time.Duration) context.Context {
	return &pausing{Context: parent, due: time.Now().Add(delay), length: length}
}

type pausing struct {
	context.Context
	due    time.Time
	length time.Duration
	once   sync.Once
}

func (p *pausing) Err() error {
	if !time.Now().Before(p.due) {
		p.once.Do(func() { time.Sleep(p.length) })
	}
	return p.Context.Err()
}

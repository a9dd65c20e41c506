package membership

import (
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// watchers holds the channels to signal when the view changes.
type watchers struct {
	mu    sync.Mutex // guards chans
	chans map[chan struct{}]struct{}
}

// add registers a new channel, and returns it with a function that unregisters it.
func (w *watchers) add() (<-chan struct{}, func()) {
	ch := make(chan struct{}, 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.chans == nil {
		w.chans = make(map[chan struct{}]struct{})
	}
	w.chans[ch] = struct{}{}
	return ch, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.chans, ch)
	}
}

// signal wakes all watchers, without waiting for any.
func (w *watchers) signal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for ch := range w.chans {
		sleep.Wake(ch)
	}
}

// Package gate tracks the calls in progress on a store, so that Close can reject new calls and wait for the
// running ones.
package gate

import "sync"

// Gate admits calls until it is closed. The zero Gate is open. It is safe for concurrent use.
type Gate struct {
	mu     sync.Mutex // guards closed, and orders calls.Add before calls.Wait
	closed bool
	calls  sync.WaitGroup
}

// Enter registers a call, or returns false if the gate is closed. If it returns true, the caller must call
// Leave when done.
func (g *Gate) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.calls.Add(1)
	return true
}

// Leave marks a call that Enter admitted as finished.
func (g *Gate) Leave() { g.calls.Done() }

// Close rejects new calls and waits for those in progress. It returns false if the gate was already closed.
func (g *Gate) Close() (first bool) {
	g.mu.Lock()
	first = !g.closed
	g.closed = true
	g.mu.Unlock()
	g.calls.Wait()
	return first
}

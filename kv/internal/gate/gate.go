// Package gate counts the calls to what is to be closed, and has closing wait for
// those that are under way.
package gate

import "sync"

// Gate lets calls in until it is closed. The zero Gate is open, and safe for
// concurrent use.
type Gate struct {
	mu     sync.Mutex // guards closed, and calls against being waited for
	closed bool
	calls  sync.WaitGroup
}

// Enter reports whether a call may go on. It has to call Leave then.
func (g *Gate) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.calls.Add(1)
	return true
}

// Leave ends a call that was let in.
func (g *Gate) Leave() { g.calls.Done() }

// Close lets no call in any more, and waits for those that are under way. It
// reports whether it was the first to close the gate.
func (g *Gate) Close() (first bool) {
	g.mu.Lock()
	first = !g.closed
	g.closed = true
	g.mu.Unlock()
	g.calls.Wait()
	return first
}

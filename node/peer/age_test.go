package peer

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A connection is replaced when it is old, and no call fails by that, whatever is under way.
func TestOldConnectionsAreReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan error, 1)
		slow := &fakeNode{serve: func(context.Context, *Call) { time.Sleep(time.Second) }}
		go func() { served <- NewServer(ServerConfig{Self: named("server")}, slow).Serve(ctx, p) }()
		c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		var callers sync.WaitGroup
		for range 5 { // so that something waits all the time
			callers.Go(func() {
				for began := time.Now(); time.Since(began) < time.Hour; {
					if err := c.Do(within(t, time.Minute), callOf(Writes, put("k", "v"))); err != nil {
						t.Error(err)
					}
				}
			})
		}
		callers.Wait()
		if n := p.dials.Load(); n < 6 || n > 8 {
			t.Errorf("%d connections in an hour", n)
		}
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

// Whoever does not replace a connection loses it.
func TestOldConnectionsEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- NewServer(ServerConfig{Self: named("server")}, &fakeNode{}).Serve(ctx, p) }()
		c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		for began := time.Now(); time.Since(began) < 2*maxAge+time.Minute; time.Sleep(10 * time.Second) {
			if err := c.Do(within(t, time.Minute), callOf(Writes, put("k", "v"))); err != nil {
				t.Error(err)
			}
			c.lanes.all()[Writes].mu.Lock()
			c.lanes.all()[Writes].stream.end = time.Now().Add(time.Hour)
			c.lanes.all()[Writes].mu.Unlock()
		}
		if n := p.dials.Load(); n != 2 {
			t.Errorf("%d connections", n)
		}
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

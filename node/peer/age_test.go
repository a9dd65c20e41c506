package peer

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOldConnectionsAreReplacedWithoutFailingACall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan error, 1)
		slow := &fakeNode{serve: func(context.Context, *Call) { time.Sleep(time.Second) }}
		go func() { served <- NewServer(ServerConfig{Self: named("server")}, slow).Serve(ctx, p) }()
		c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		var callers sync.WaitGroup
		for range 5 { // so that a call is always waiting
			callers.Go(func() {
				for began := time.Now(); time.Since(began) < time.Hour; {
					if err := c.Do(within(t, time.Minute), callOf(Writes, put("k", "v"))); err != nil {
						t.Errorf("Do = %v, want nil", err)
					}
				}
			})
		}
		callers.Wait()
		if n := p.dials.Load(); n < 6 || n > 8 {
			t.Errorf("%d connections in an hour, want 6 to 8", n)
		}
		cancel()
		if err := <-served; err != nil {
			t.Errorf("Serve = %v, want nil", err)
		}
	})
}

func TestServerClosesAnOldConnectionThatTheClientKeeps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- NewServer(ServerConfig{Self: named("server")}, &fakeNode{}).Serve(ctx, p) }()
		c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		for began := time.Now(); time.Since(began) < 2*maxAge+time.Minute; time.Sleep(10 * time.Second) {
			if err := c.Do(within(t, time.Minute), callOf(Writes, put("k", "v"))); err != nil {
				t.Errorf("Do = %v, want nil", err)
			}
			c.lanes.all()[Writes].mu.Lock()
			c.lanes.all()[Writes].stream.end = time.Now().Add(time.Hour)
			c.lanes.all()[Writes].mu.Unlock()
		}
		if n := p.dials.Load(); n != 2 {
			t.Errorf("the client dialed %d times, want 2", n)
		}
		cancel()
		if err := <-served; err != nil {
			t.Errorf("Serve = %v, want nil", err)
		}
	})
}

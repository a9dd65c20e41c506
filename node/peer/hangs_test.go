package peer

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestHungCallFreesItsLaneOnceTheServerReportsTheHang(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, free := newPipes(), make(chan struct{})
		var calls atomic.Int32
		node := &fakeNode{serve: func(_ context.Context, call *Call) {
			if calls.Add(1) == 1 {
				<-free // ignores its context
			}
			call.Results[0] = kv.Result{}
		}}
		began := time.Now()
		hangs := func() bool { return time.Since(began) > time.Second }
		t.Cleanup(serveOn(t, p, ServerConfig{Hangs: hangs}, node, nil))
		t.Cleanup(func() { close(free) })
		c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		do := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return c.Do(ctx, &Call{Lane: ReplicaWrites, Ops: []kv.Op{get("k")}, Results: make([]kv.Result, 1)})
		}
		if err := do(); !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrNotSent) || time.Since(began) > 5*time.Second {
			t.Errorf("Do = %v after %v, want ErrUnavailable without ErrNotSent within 5s", err, time.Since(began))
		}
		time.Sleep(time.Second) // until the circuit is closed
		if err := do(); err != nil {
			t.Errorf("the next Do = %v, want nil", err)
		}
	})
}

package peer

import (
	"errors"
	"testing"
	"time"
)

// waitingIn returns pendings of the given sizes in bytes, in the lane's queue.
func waitingIn(l *lane, sizes ...int) []*pending {
	for _, size := range sizes {
		l.queue = append(l.queue, &pending{size: size, place: inQueue, done: make(chan struct{}, 1)})
		l.bytes += size
	}
	return append([]*pending{}, l.queue...)
}

// This order keeps any call from starving.
func TestRequeuePutsUnsentCallsFirstAndPartlySentOnesLast(t *testing.T) {
	t.Parallel()
	c := NewClient(ClientConfig{Self: named("client")}, "server", "127.0.0.1:0", 0)
	defer c.Close()
	l := c.lanes.all()[Reads]
	p := waitingIn(l, 1, 2, 3, 4)
	f := &frame{parts: []part{{p: p[0], n: 5}, {p: nil, n: 1}, {p: p[1]}, {p: p[2]}}}
	l.queue = l.queue[3:]
	l.requeue(f)
	want := []*pending{p[1], p[2], p[3], p[0]}
	for i := range want {
		if l.queue[i] != want[i] {
			t.Errorf("position %d of %d has the call of %d bytes, want the one of %d", i, len(l.queue), l.queue[i].size, want[i].size)
		}
	}
}

// A caller may leave just after the connection has closed, when all queued calls are about to fail.
func TestLeavingAClosedLaneReleasesItsBytesOnlyOnce(t *testing.T) {
	t.Parallel()
	c := NewClient(ClientConfig{Self: named("client")}, "server", "127.0.0.1:0", 0)
	defer c.Close()
	l := c.lanes.all()[Reads]
	p := waitingIn(l, 100)[0]
	l.mu.Lock()
	l.queue, l.bytes = nil, 0 // as ended does before it fails the queued calls
	l.mu.Unlock()
	if _, left := l.leave(p); !left || l.bytes != 0 {
		t.Errorf("leave = %t, and the lane counts %d bytes; want true, 0", left, l.bytes)
	}
}

func TestLeavingTheQueueAdmitsABlockedCall(t *testing.T) {
	t.Parallel()
	c := NewClient(ClientConfig{Self: named("client"), QueueBytes: 100}, "server", "127.0.0.1:0", 0)
	defer c.Close()
	l := c.lanes.all()[Reads]
	first := waitingIn(l, 60, 40)[0]
	l.running = true
	late := &pending{size: 60, place: awaitingSpace}
	l.blocked = append(l.blocked, late)
	if why, left := l.leave(first); why == nil || !left {
		t.Errorf("leave reports left = %t with the reason %v; want true and a reason", left, why)
	}
	if late.place != inQueue || len(l.blocked) > 0 || l.bytes != 100 {
		t.Errorf("the call's place is %d, with %d calls blocked and %d bytes counted; want inQueue, 0, 100",
			late.place, len(l.blocked), l.bytes)
	}
}

func TestNewConnectionIsReservedForTheQueuedCalls(t *testing.T) {
	t.Parallel()
	c := NewClient(ClientConfig{Self: named("client")}, "server", "127.0.0.1:0", 0)
	defer c.Close()
	l := c.lanes.all()[Reads]
	waitingIn(l, 100)
	l.running = true
	if err := l.attach(&stream{lane: l}); err != nil {
		t.Fatal(err)
	}
	late := c.calls.get(callOf(Reads, get("k")), time.Now().Add(time.Minute))
	if s, err := l.enter(late); s != nil || err != nil || late.place != inQueue {
		t.Errorf("enter returned a stream: %t, error %v, place %d; want false, nil, inQueue", s != nil, err, late.place)
	}
	l.stream = nil
	l.ended(nil, errors.New("over"))
}

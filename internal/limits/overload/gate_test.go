package overload

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

const (
	capacity = 200 // calls per second
	forever  = time.Hour
)

// world is a gate in front of a server that works in order of arrival.
type world struct {
	gate    *Gate
	clients sync.WaitGroup
	outage  atomic.Bool
	// distance is a delay that does not depend on the load.
	distance         atomic.Int64
	inTime, timedOut atomic.Int64

	mu     sync.Mutex
	freeAt time.Time
}

func simulate(t *testing.T, scenario func(*testing.T, *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := new(world)
		w.gate = New(1<<16, w.outage.Load)
		w.offer(capacity/2, time.Second, forever)
		scenario(t, w)
		w.clients.Wait()
		if s := w.gate.Stats(); s.Running != 0 || s.Waiting != 0 {
			t.Errorf("after all calls: %+v", s)
		}
	})
}

// enter asks for a ticket for a client that stays connected for some time.
func (w *world) enter(req Request, stays time.Duration) (Ticket, error) {
	if ticket := w.gate.TryEnter(req.Kind); ticket.Held() {
		return ticket, nil
	}
	sent := time.Now()
	req.Client = func() socket.State { return socket.State{Waited: time.Since(sent), HungUp: time.Since(sent) >= stays} }
	return w.gate.Wait(context.Background(), req)
}

func (w *world) call(req Request, stays time.Duration) (took time.Duration, err error) {
	sent := time.Now()
	ticket, err := w.enter(req, stays)
	if err == nil {
		w.mu.Lock()
		busy := max(0, time.Until(w.freeAt)) + time.Second/capacity
		w.freeAt = time.Now().Add(busy)
		w.mu.Unlock()
		time.Sleep(busy + time.Duration(w.distance.Load()))
		ticket.Release(true)
	}
	took = time.Since(sent)
	if err == nil && took < stays {
		w.inTime.Add(1)
	} else {
		w.timedOut.Add(1)
	}
	return took, err
}

// offer starts calls at a fixed rate, and returns the successes per second meanwhile.
func (w *world) offer(rate int, length, timeout time.Duration) float64 {
	before := w.inTime.Load()
	for range rate * int(length/time.Second) {
		w.clients.Go(func() { w.call(Request{}, timeout) })
		time.Sleep(time.Second / time.Duration(rate))
	}
	return float64(w.inTime.Load()-before) / length.Seconds()
}

// loop starts clients that each make one call after another.
func (w *world) loop(clients int, length, timeout time.Duration) {
	end := time.Now().Add(length)
	for range clients {
		w.clients.Go(func() {
			for time.Now().Before(end) {
				w.call(Request{}, timeout)
			}
		})
	}
}

func TestBurst(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{400 * time.Millisecond, time.Second, 3 * time.Second} {
		t.Run(timeout.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				rate := w.offer(3*capacity, 10*time.Second, timeout)
				t.Logf("%.2f of the capacity", rate/capacity)
				if rate < 0.7*capacity || !w.gate.Stats().Overloaded {
					t.Errorf("during the burst: %+v", w.gate.Stats())
				}
				w.offer(capacity*4/10, 4*time.Second, timeout)
				if rate := w.offer(capacity*4/10, 20*time.Second, timeout); rate < 0.39*capacity {
					t.Errorf("%.0f successes per second afterwards", rate)
				}
				if s := w.gate.Stats(); s.Overloaded || s.Limit != 0 {
					t.Errorf("after the burst: %+v", s)
				}
			})
		})
	}
}

func TestClientsThatLeaveDuringTheirCallsChangeTheOrder(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.offer(capacity*3/2, 20*time.Second, 3*time.Second)
		w.clients.Wait()
		late := int64(w.gate.Stats().Admitted) - w.inTime.Load()
		if late > capacity {
			t.Errorf("%d calls ended after their clients had left", late)
		}
	})
}

func TestBurstIsBoundedBeforeItsFirstReply(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.distance.Store(int64(4 * time.Second))
		w.offer(capacity, 3*time.Second, forever)
		if s := w.gate.Stats(); s.Running > capacity {
			t.Errorf("more than the first second's calls were admitted: %+v", s)
		}
		w.distance.Store(0)
	})
}

func TestOnlyAbandonedRequestsAreDropped(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.offer(3*capacity, 4*time.Second, time.Second)
		for name, c := range map[string]struct {
			Request
			stays time.Duration
		}{"patient": {stays: forever}, "closed at once": {}, "required": {Request{Required: true, MustRun: true}, time.Second}} {
			for range 10 {
				w.clients.Go(func() {
					if took, err := w.call(c.Request, c.stays); err != nil || took > 4*time.Second {
						t.Errorf("%s: %v after %v", name, err, took)
					}
				})
			}
		}
		w.offer(3*capacity, 6*time.Second, time.Second)
		if w.gate.Stats().Abandoned == 0 {
			t.Error("no request was dropped")
		}
	})
}

// clientTimeouts are those with which the rule for clients that have left is tested.
var clientTimeouts = []time.Duration{300 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second}

func TestNoCallStartsAfterItsTimeoutWhileClientsGiveUp(t *testing.T) {
	t.Parallel()
	for _, others := range clientTimeouts {
		t.Run(others.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.offer(3*capacity, 5*time.Second, others)
				for _, timeout := range clientTimeouts {
					w.clients.Go(func() {
						sent := time.Now()
						ticket, err := w.enter(Request{}, timeout)
						ticket.Release(false)
						if waited := time.Since(sent); err == nil && waited > timeout {
							t.Errorf("a call with a timeout of %v started after %v", timeout, waited)
						}
					})
				}
				synctest.Wait()
				for range 100 { // These are newer, so they go first.
					w.clients.Go(func() { w.call(Request{}, others) })
				}
				w.offer(3*capacity, 3*time.Second, others)
			})
		})
	}
}

func TestClientThatLeftBeforeItWasReadIsDroppedDespiteSpace(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.offer(3*capacity, 4*time.Second, time.Second)
		w.clients.Wait()
		if ticket := w.gate.TryEnter(Read); ticket.Held() {
			t.Fatal("a call was admitted without a look at its client")
		}
		left := func() socket.State { return socket.State{Waited: time.Second, HungUp: true, Stayed: time.Second} }
		if _, err := w.gate.Wait(t.Context(), Request{Client: left}); !errors.Is(err, ErrAbandoned) {
			t.Errorf("got %v, want %v", err, ErrAbandoned)
		}
	})
}

func TestStandingQueueStaysInOrder(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		const leavers = 6
		w.loop(4*capacity, 20*time.Second, 5*time.Second)
		time.Sleep(8 * time.Second)
		for range leavers {
			w.clients.Go(func() { w.call(Request{}, time.Second) })
		}
		w.clients.Wait()
		if s := w.gate.Stats(); w.timedOut.Load() != leavers || s.Abandoned != 0 || s.Delayed == 0 {
			t.Errorf("%d timeouts, want %d; %+v", w.timedOut.Load(), leavers, s)
		}
	})
}

func TestDistanceIsNotOverload(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.distance.Store(int64(800 * time.Millisecond))
		w.loop(100, 20*time.Second, forever)
		time.Sleep(10 * time.Second)
		before := w.gate.Stats().Delayed
		w.clients.Wait()
		if n := w.gate.Stats().Delayed - before; n != 0 {
			t.Errorf("%d calls were still queued", n)
		}
	})
}

// getStuck starts calls that fail after ten seconds.
func (w *world) getStuck(calls int) {
	for range calls {
		w.clients.Go(func() {
			ticket, _ := w.enter(Request{}, forever)
			time.Sleep(10 * time.Second)
			ticket.Release(false)
		})
	}
}

func TestStuckCallsDelayNobody(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		for range 12 {
			w.getStuck(200)
			w.offer(10, time.Second, forever)
		}
		if s := w.gate.Stats(); s.Delayed != 0 {
			t.Errorf("%+v", s)
		}
	})
}

func TestOutageLiftsBound(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.offer(2*capacity, time.Second, forever)
		w.clients.Wait()
		w.outage.Store(true)
		w.getStuck(1000)
		synctest.Wait()
		if took, _ := w.call(Request{Kind: Script}, forever); took > briefWait {
			t.Errorf("a call of another kind took %v", took)
		}
		if took, _ := w.call(Request{}, forever); took > 3*time.Second {
			t.Errorf("a call behind stuck ones took %v", took)
		}
	})
}

func TestRefusals(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.offer(3*capacity, 2*time.Second, forever)
		if _, err := w.call(Request{Deadline: time.Now().Add(briefWait)}, forever); !errors.Is(err, ErrExpired) {
			t.Errorf("at the deadline: %v", err)
		}
		synctest.Wait()
		w.gate.capacity = 10
		if _, err := w.call(Request{}, forever); !errors.Is(err, ErrFull) {
			t.Errorf("with a full queue: %v", err)
		}
		if _, err := w.call(Request{Required: true, Deadline: time.Now()}, forever); err != nil {
			t.Errorf("a required call: %v", err)
		}
	})
}

func TestRequestThatNeedsNoReplyRunsAtItsDeadlineUnlessThereAreMany(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.offer(3*capacity, 3*time.Second, forever)
		if _, err := w.call(Request{Deadline: time.Now().Add(time.Second)}, 0); err != nil {
			t.Errorf("a call whose client closed at once = %v, want nil", err)
		}
		const flood = 10 * capacity
		var refused atomic.Int64
		for range flood {
			w.clients.Go(func() {
				if _, err := w.call(Request{Deadline: time.Now().Add(time.Second)}, 0); errors.Is(err, ErrExpired) {
					refused.Add(1)
				}
			})
		}
		w.clients.Wait()
		if refused.Load() < flood/2 {
			t.Errorf("%d of %d such calls were refused, want most", refused.Load(), flood)
		}
	})
}

func BenchmarkWithoutOverload(b *testing.B) {
	g := New(1, func() bool { return false })
	for b.Loop() {
		ticket := g.TryEnter(Read)
		ticket.Release(true)
	}
}

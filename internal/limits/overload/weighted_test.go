package overload

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

const callTimeout = 10 * time.Second

// executor is a gate in front of a server that works in order of arrival, and takes time for keys and bytes.
type executor struct {
	gate   *Gate
	outage atomic.Bool
	perKey time.Duration
	// distance is the round trip. A call takes eight, whatever the load.
	distance time.Duration

	mu      sync.Mutex // guards what follows
	freeAt  time.Time
	longest time.Duration // from the admission of a call to its end
}

func simulateExecutor(t *testing.T, e *executor, scenario func(*testing.T, *executor)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e.gate = New(1<<16, e.outage.Load)
		scenario(t, e)
		if s := e.gate.Stats(); s.Running != 0 || s.Waiting != 0 {
			t.Errorf("after all calls: %+v", s)
		}
	})
}

// enter returns a ticket for a client that stays connected for some time, or the zero Ticket if it has left.
func (e *executor) enter(w Work, stays time.Duration) Ticket {
	w.Timeout = callTimeout
	w.Distance = e.distance
	ticket := e.gate.TryEnterWeighed(&w)
	if !ticket.Held() {
		sent := time.Now()
		client := func() socket.State { return socket.State{Waited: time.Since(sent), HungUp: time.Since(sent) >= stays} }
		ticket, _ = e.gate.Wait(context.Background(), Request{Work: &w, Client: client})
	}
	return ticket
}

// call returns how long a call has taken, including its wait.
func (e *executor) call(w Work, stays time.Duration) time.Duration {
	sent := time.Now()
	ticket := e.enter(w, stays)
	if !ticket.Held() {
		return stays
	}
	e.mu.Lock()
	busy := max(0, time.Until(e.freeAt)) + time.Duration(w.size())*e.perKey
	e.freeAt = time.Now().Add(busy)
	e.longest = max(e.longest, busy)
	e.mu.Unlock()
	time.Sleep(busy + 8*e.distance)
	ticket.Release(true)
	return time.Since(sent)
}

// burst starts clients that each make some calls, and returns the function that waits for them.
func (e *executor) burst(clients, calls int, w Work) (wait func() (took time.Duration)) {
	began := time.Now()
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for range calls {
				e.call(w, forever)
			}
		})
	}
	return func() time.Duration {
		running.Wait()
		return time.Since(began)
	}
}

func TestBurstIsAdmittedByItsWeight(t *testing.T) {
	t.Parallel()
	for name, w := range map[string]Work{"keys": {Keys: 256}, "bytes": {Keys: 2, Bytes: 1 << 20}} {
		t.Run(name, func(t *testing.T) {
			simulateExecutor(t, &executor{perKey: time.Millisecond}, func(t *testing.T, e *executor) {
				const clients = 500
				wait := e.burst(clients, 1, w)
				time.Sleep(10 * time.Second)
				if !e.gate.Stats().Overloaded {
					t.Error("the gate reports no overload")
				}
				for _, other := range []Work{{Keys: 20}, {Keys: 256, Journal: 1}, {Keys: 2, Script: 100}} {
					if took := e.call(other, forever); took > 2*time.Second {
						t.Errorf("another call, %+v, took %v", other, took)
					}
				}
				work := time.Duration(clients*w.size()) * e.perKey
				if took := wait(); took > work*101/100 || e.longest > 2*time.Second {
					t.Errorf("%v of work took %v, and the longest call %v after its admission", work, took, e.longest)
				}
			})
		})
	}
}

func TestWeighedCallsAreNotThrottledByDistance(t *testing.T) {
	simulateExecutor(t, &executor{perKey: 10 * time.Microsecond, distance: 120 * time.Millisecond}, func(t *testing.T, e *executor) {
		const calls = 50
		unhindered := calls * 8 * e.distance
		if took := e.burst(200, calls, Work{Keys: 100})(); took > unhindered*115/100 {
			t.Errorf("the calls took %v, and would take %v without a gate", took, unhindered)
		}
	})
}

func TestLoneClientNeverWaits(t *testing.T) {
	simulateExecutor(t, &executor{perKey: time.Millisecond}, func(t *testing.T, e *executor) {
		for _, keys := range []int{4, 256, 100_000, 100_000, 256} {
			e.call(Work{Keys: keys}, forever)
		}
		if delayed := e.gate.Stats().Delayed; delayed != 0 {
			t.Errorf("%d calls were queued", delayed)
		}
	})
}

func TestBoundOfAnIdleLaneIsForgotten(t *testing.T) {
	simulateExecutor(t, &executor{perKey: time.Microsecond}, func(t *testing.T, e *executor) {
		e.burst(500, 5, Work{Keys: 256})()
		time.Sleep(calm)
		e.perKey = time.Millisecond
		e.burst(500, 1, Work{Keys: 256})()
		if e.longest > 2*time.Second {
			t.Errorf("a call took %v after its admission", e.longest)
		}
	})
}

// At an executor, calls in a batch overtake those that run in the background.
func TestQuickCallsDoNotRaiseTheBoundForSlowOnes(t *testing.T) {
	simulateExecutor(t, &executor{perKey: time.Millisecond}, func(t *testing.T, e *executor) {
		var clients sync.WaitGroup
		for i := range 1000 {
			time.Sleep(time.Microsecond)
			clients.Go(func() {
				if i%2 == 0 {
					e.call(Work{Keys: 256}, forever)
					return
				}
				ticket := e.enter(Work{Keys: 256}, forever)
				time.Sleep(10 * time.Millisecond)
				ticket.Release(true)
			})
		}
		clients.Wait()
		if e.longest > 3*time.Second {
			t.Errorf("a call took %v after its admission", e.longest)
		}
	})
}

func TestWeighedCallsPassStuckOnes(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		outage bool
		stuck  int
	}{"a lock": {stuck: 5}, "an outage": {outage: true, stuck: 200}} {
		t.Run(name, func(t *testing.T) {
			simulateExecutor(t, new(executor), func(t *testing.T, e *executor) {
				e.outage.Store(test.outage)
				var stuck sync.WaitGroup
				defer stuck.Wait()
				for range test.stuck {
					stuck.Go(func() {
						ticket := e.enter(Work{Keys: 256}, forever)
						time.Sleep(time.Minute)
						ticket.Release(false)
					})
				}
				synctest.Wait()
				if took := e.call(Work{Keys: 256}, forever); took > callTimeout {
					t.Errorf("a call waited %v", took)
				}
			})
		})
	}
}

func TestWeighedCallsServeClientsThatGiveUp(t *testing.T) {
	simulateExecutor(t, &executor{perKey: 100 * time.Microsecond}, func(t *testing.T, e *executor) {
		const seconds, perSecond, stays = 20, 100, time.Second
		var inTime atomic.Int64
		var clients sync.WaitGroup
		for range 3 * seconds * perSecond {
			clients.Go(func() {
				if e.call(Work{Keys: 100}, stays) < stays {
					inTime.Add(1)
				}
			})
			time.Sleep(time.Second / (3 * perSecond))
		}
		clients.Wait()
		if share := float64(inTime.Load()) / (seconds * perSecond); share < 0.7 {
			t.Errorf("%.2f of the capacity succeeded in time", share)
		}
	})
}

func TestQuickCallsPassStuckOnes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		work  Work
		stuck int
	}{
		"one wide pipeline": {Work{Keys: 256}, 1},
		"three pipelines":   {Work{Keys: 100}, 3},
		"twenty scripts":    {Work{Keys: 2, Script: 7}, 20},
	} {
		t.Run(name, func(t *testing.T) {
			simulateExecutor(t, &executor{perKey: 20 * time.Microsecond, distance: time.Millisecond}, func(t *testing.T, e *executor) {
				const calls = 200
				unhindered := e.burst(4, calls, c.work)()
				time.Sleep(time.Minute)
				for range c.stuck {
					ticket := e.enter(c.work, forever)
					defer ticket.Release(true)
				}
				if took := e.burst(4, calls, c.work)(); took > 3*unhindered {
					t.Errorf("the calls took %v, and %v without stuck ones", took, unhindered)
				}
			})
		})
	}
}

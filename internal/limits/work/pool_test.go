package work

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// bubble runs a parallel test with a pool of 16 MiB and one CPU, which must be free at the end.
func bubble(t *testing.T, run func(*testing.T, *Pool)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := Fixed(16 * mib)
		p.cpu.free = 1
		run(t, p)
		synctest.Wait()
		if stats := p.Stats(); stats.Used != 0 || stats.Waiting != 0 || len(p.holders) != 0 || p.cpu.free != 1 {
			t.Errorf("left over: %+v, %d holders, %d free CPUs", stats, len(p.holders), p.cpu.free)
		}
	})
}

// waitFor starts a Wait, and returns a channel with its lease.
func waitFor(t *testing.T, p *Pool, c Class, bytes int) <-chan *Lease {
	got := make(chan *Lease, 1)
	go func() {
		l, _ := p.Wait(t.Context(), c, bytes)
		got <- l
	}()
	synctest.Wait()
	return got
}

func TestOversizedRequestIsRefusedAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		began, size := time.Now(), p.Capacity()+1
		_, waited := p.Wait(t.Context(), Large, size)
		_, admitted := p.Admit(size)
		_, ran := p.Run(t.Context(), mib, func(t *Task) error { return t.Use(Heap, size-mib) })
		for _, err := range []error{waited, admitted, ran, new(Holder).Reserve(t.Context(), p, size)} {
			if !errors.Is(err, ErrTooLarge) {
				t.Errorf("got %v", err)
			}
		}
		if time.Since(began) != 0 || p.Stats().Refused != 4 {
			t.Errorf("%+v after %v", p.Stats(), time.Since(began))
		}
	})
}

func TestLargeRequestsWaitInOrderWhileSmallOnesPass(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		held := p.Try(Large, 10*mib)
		first, second := waitFor(t, p, Large, 12*mib), waitFor(t, p, Large, 3*mib)
		if len(first)+len(second) > 0 || p.Try(Large, mib) != nil {
			t.Error("a large request overtook another")
		}
		held.Release()
		held = <-first
		small := p.Try(Small, 3*mib)
		if small == nil || len(second) > 0 {
			t.Error("the last eighth went to a large request")
		}
		small.Release()
		held.Release()
		(<-second).Release()
	})
}

func TestWaiterThatGivesUpLetsTheNextProceed(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		defer p.Try(Large, 10*mib).Release()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go func() {
			if _, err := p.Wait(ctx, Large, 12*mib); !errors.Is(err, ErrBusy) {
				t.Errorf("got %v", err)
			}
		}()
		synctest.Wait()
		(<-waitFor(t, p, Large, mib)).Release()
	})
}

func TestWaitedSumsFinishedAndCurrentWaits(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		expect := func(want time.Duration) {
			t.Helper()
			if got := p.Stats().Waited; got != want {
				t.Errorf("waited %v, want %v", got, want)
			}
		}
		held := p.Try(Large, 10*mib)
		time.Sleep(time.Minute)
		first := waitFor(t, p, Large, 12*mib)
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := p.Wait(ctx, Large, 12*mib); !errors.Is(err, ErrBusy) {
			t.Errorf("got %v", err)
		}
		time.Sleep(time.Second)
		expect(6 * time.Second)
		time.Sleep(time.Second)
		held.Release()
		(<-first).Release()
		time.Sleep(time.Minute)
		expect(7 * time.Second)
	})
}

func TestWaiterThatCannotFitBesidePinnedLeasesHoldsUpNobody(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		pinned, _ := p.Admit(6 * mib)
		stuck := waitFor(t, p, Large, 10*mib)
		(<-waitFor(t, p, Large, 4*mib)).Release()
		if len(stuck) > 0 {
			t.Error("the pool is overdrawn")
		}
		pinned.Release()
		(<-stuck).Release()
	})
}

func TestWaiterFollowsTheSizeOfThePool(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		var size atomic.Int64
		size.Store(16 * mib)
		p.size = func() int { return int(size.Load()) }
		defer p.Try(Large, 10*mib).Release()
		waiting := waitFor(t, p, Large, 10*mib)
		size.Store(32 * mib)
		defer (<-waiting).Release()
		waiting = waitFor(t, p, Large, 20*mib)
		size.Store(16 * mib)
		if <-waiting != nil {
			t.Error("got more than the pool has")
		}
	})
}

func TestSharedLeaseLastsUntilAllRelease(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		l := p.Force(mib)
		l.Share().Release()
		if p.Stats().Used != mib {
			t.Errorf("%+v", p.Stats())
		}
		l.Release()
	})
}

type fakeClient struct {
	stalled bool
	holder  Holder
	cut     atomic.Bool
}

func (c *fakeClient) Stalled(time.Time) bool { return c.stalled }

func (c *fakeClient) Cut() {
	c.cut.Store(true)
	c.holder.Release()
}

func TestOnlyStalledClientsLoseTheirMemory(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		reading, stalled := &fakeClient{}, &fakeClient{stalled: true}
		for _, c := range []*fakeClient{reading, stalled} {
			c.holder.Client = c
			if err := c.holder.Reserve(t.Context(), p, 6*mib); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if stalled.cut.Load() {
			t.Error("a client was disconnected although nobody waited")
		}
		(<-waitFor(t, p, Large, 6*mib)).Release()
		if reading.cut.Load() || !stalled.cut.Load() {
			t.Errorf("disconnected: the reader %t, the other %t", reading.cut.Load(), stalled.cut.Load())
		}
		reading.holder.Release()
	})
}

func TestHoldersDoNotWaitLongForEachOther(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		var a, b Holder
		defer a.Release()
		defer b.Release()
		if err := errors.Join(a.Reserve(t.Context(), p, 6*mib), b.Reserve(t.Context(), p, 6*mib), a.Reserve(t.Context(), p, 8*mib)); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if err := b.Reserve(t.Context(), p, 8*mib); !errors.Is(err, ErrBusy) || time.Since(began) != stallPatience || a.Bytes() != 8*mib {
			t.Errorf("got %v after %v, beside %d bytes", err, time.Since(began), a.Bytes())
		}
	})
}

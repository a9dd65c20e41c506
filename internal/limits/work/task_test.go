package work

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// compute stands for CPU time in a task.
func compute(t *Task, d time.Duration) (waited time.Duration, err error) {
	for ; d > 0 && err == nil; d -= time.Millisecond {
		time.Sleep(time.Millisecond)
		var more time.Duration
		more, err = t.Yield()
		waited += more
	}
	return waited, err
}

// Each needs most of the pool, and learns that only as it runs.
func TestGrowingTasksAllFinishWithinThePool(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		var tasks sync.WaitGroup
		for range 8 {
			tasks.Go(func() {
				lease, err := p.Run(t.Context(), 0, func(task *Task) (err error) {
					for size := mib; size <= 10*mib && err == nil; size += mib {
						if err = task.Use(Heap, size); err == nil {
							_, err = compute(task, 20*time.Millisecond)
						}
						if stats := p.Stats(); stats.Used > stats.Size {
							t.Errorf("overdrawn: %+v", stats)
						}
					}
					return err
				})
				if err != nil || lease.Bytes() < 10*mib {
					t.Errorf("got %d bytes and %v", lease.Bytes(), err)
				}
				lease.Release()
			})
		}
		tasks.Wait()
	})
}

func TestShortTaskOvertakesEndlessOnes(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for range 20 { // they need more memory than there is
			go p.Run(ctx, 0, func(task *Task) error {
				err := task.Use(Heap, mib)
				if err == nil {
					_, err = compute(task, time.Hour)
				}
				return err
			})
		}
		time.Sleep(3 * time.Second)
		began := time.Now()
		lease, err := p.Run(ctx, 0, func(task *Task) error {
			_, err := compute(task, 10*time.Millisecond)
			return errors.Join(err, task.Use(Heap, mib))
		})
		lease.Release()
		if err != nil || time.Since(began) > 20*time.Millisecond {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
		stop()
		time.Sleep(time.Second)
	})
}

func TestTasksOfALevelFinishInOrderAndLearnTheirWaits(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		const each = 500 * time.Millisecond
		var finished []int
		var tasks sync.WaitGroup
		for i := range 3 {
			tasks.Go(func() {
				lease, _ := p.Run(t.Context(), 0, func(task *Task) error {
					began := time.Now()
					waited, err := compute(task, each)
					finished = append(finished, i)
					if time.Since(began)-waited != each || waited == 0 {
						t.Errorf("task %d took %v, and waited for %v", i, time.Since(began), waited)
					}
					return err
				})
				lease.Release()
			})
			time.Sleep(time.Millisecond)
		}
		tasks.Wait()
		if !slices.IsSorted(finished) {
			t.Errorf("they finished in the order %v", finished)
		}
	})
}

// The clients ask for five times as much as the CPU can do within their timeout.
func TestOverloadedPoolKeepsFinishingTasks(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		const each, timeout, total = 200 * time.Millisecond, 8 * time.Second, 24 * time.Second
		var finished, wrong atomic.Int64
		var clients sync.WaitGroup
		for range 200 {
			clients.Go(func() {
				for began := time.Now(); time.Since(began) < total; {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					lease, err := p.Run(ctx, 0, func(task *Task) error {
						if err := task.Idle(func() { time.Sleep(time.Millisecond) }); err != nil { // reads a key
							return err
						}
						_, err := compute(task, each)
						return err
					})
					lease.Release()
					cancel()
					if err == nil {
						finished.Add(1)
					} else if !errors.Is(err, ErrNoCPU) {
						wrong.Add(1)
					}
				}
			})
		}
		clients.Wait()
		if finished.Load() < int64(total/each/4) || wrong.Load() > 0 {
			t.Errorf("%d of %d possible tasks finished, and %d failed with another error than ErrNoCPU", finished.Load(), total/each, wrong.Load())
		}
	})
}

func TestEndlessTasksTakeAtMostHalfOfTheCPUFromAShorterOne(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		ctx, stop := context.WithCancel(t.Context())
		var endless sync.WaitGroup
		for range 4 {
			endless.Go(func() {
				_, _ = p.Run(ctx, 0, func(task *Task) error {
					_, err := compute(task, time.Hour)
					return err
				})
			})
		}
		time.Sleep(2 * backlogAge)
		began := time.Now()
		lease, err := p.Run(ctx, 0, func(task *Task) error {
			_, err := compute(task, 100*time.Millisecond)
			return err
		})
		lease.Release()
		if err != nil || time.Since(began) > 220*time.Millisecond {
			t.Errorf("got %v after %v of simulated time", err, time.Since(began))
		}
		stop()
		endless.Wait()
	})
}

func TestShortTasksDoNotStarveALongerOne(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		ctx, stop := context.WithTimeout(t.Context(), 2*backlogAge)
		run := func(d time.Duration) error {
			lease, err := p.Run(ctx, 0, func(task *Task) error {
				_, err := compute(task, d)
				return err
			})
			lease.Release()
			return err
		}
		var clients sync.WaitGroup
		for range 20 {
			clients.Go(func() {
				for run(3*time.Millisecond) == nil {
					continue
				}
			})
		}
		if err := run(100 * time.Millisecond); err != nil {
			t.Error(err)
		}
		stop()
		clients.Wait()
	})
}

func TestUrgentTaskIsNotPreempted(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		lease, _ := p.Run(t.Context(), 0, func(task *Task) error {
			task.SetUrgent(true)
			go p.Run(t.Context(), 0, func(*Task) error { return ErrBusy })
			if waited, _ := compute(task, time.Second); waited != 0 || len(p.cpu.waiting) != 1 {
				t.Errorf("it waited for %v", waited)
			}
			return nil
		})
		lease.Release()
	})
}

func TestTaskEndsWithItsContextOrAnInterrupt(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := p.Run(ctx, 0, func(task *Task) error {
			_, err := compute(task, time.Hour)
			return err
		})
		if !errors.Is(err, ErrDeadline) || p.Interrupt() {
			t.Errorf("got %v", err)
		}
		go p.Run(t.Context(), 0, func(task *Task) error {
			<-task.Interrupted()
			return ErrDeadline
		})
		synctest.Wait()
		if !p.Interrupt() {
			t.Error("no task was interrupted")
		}
	})
}

// A script yields every few instructions, so that must not get slower as more tasks wait.
func BenchmarkYield(b *testing.B) {
	for _, waiting := range []int{0, 1000} {
		b.Run(fmt.Sprint("waiting=", waiting), func(b *testing.B) {
			p := Fixed(16 * mib)
			p.cpu.free = 0
			for range waiting {
				p.cpu.waiting = append(p.cpu.waiting, &turn{ran: time.Hour})
			}
			task := &Task{ctx: b.Context(), pool: p, turn: &turn{since: time.Now()}}
			for b.Loop() {
				if _, err := task.Yield(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestHeadroomLimitsConcurrencyButNotSize(t *testing.T) {
	t.Parallel()
	p := Fixed(64 * mib)
	for _, test := range []struct{ use, headroom, atLeast int }{
		{10 * mib, 10 * mib, 20 * mib},
		{10 * mib, 100 * mib, p.Capacity() / 2},
		{p.Capacity(), 10 * mib, p.Capacity()},
	} {
		lease, err := p.Run(t.Context(), 0, func(task *Task) error {
			task.SetHeadroom(test.headroom)
			return task.Use(Data, test.use)
		})
		if err != nil || lease.Bytes() < test.atLeast {
			t.Errorf("%+v: got %d bytes and %v", test, lease.Bytes(), err)
		}
		lease.Release()
	}
}

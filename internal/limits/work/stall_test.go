package work

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestTimeInWhichTheProcessDoesNotRunIsAWait(t *testing.T) {
	for name, test := range map[string]struct {
		cpuShare   time.Duration // the process gets one part in so many
		wantWaited time.Duration
		wantNoCPU  bool
	}{
		"a whole CPU":          {cpuShare: 1},
		"a twentieth of a CPU": {cpuShare: 20, wantWaited: 7600 * time.Millisecond, wantNoCPU: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, p *Pool) {
				began := time.Now()
				p.MeasureCPU(func() time.Duration { return time.Since(began) / test.cpuShare })
				ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
				defer cancel()
				var waited time.Duration
				_, err := p.Run(ctx, 0, func(task *Task) (err error) {
					waited, err = compute(task, time.Hour)
					return err
				})
				if (waited - test.wantWaited).Abs() > 2*sampleEvery {
					t.Errorf("the task has waited for %v, want %v", waited, test.wantWaited)
				}
				if !errors.Is(err, ErrDeadline) || errors.Is(err, ErrNoCPU) != test.wantNoCPU {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

func TestAWaitIsCountedOnce(t *testing.T) {
	bubble(t, func(t *testing.T, p *Pool) {
		p.MeasureCPU(func() time.Duration { return 0 })
		lease, _ := p.Run(t.Context(), 0, func(task *Task) error {
			task.Yield()
			task.Idle(func() { time.Sleep(time.Second) })
			if waited, _ := task.Yield(); waited != time.Second {
				t.Errorf("the task has waited for %v, want 1s", waited)
			}
			return nil
		})
		lease.Release()
	})
}

package task

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

var errStep = errors.New("no answer")

func TestSchedules(t *testing.T) {
	t.Parallel()
	const second = time.Second
	// Each attempt takes a second, and the first four fail.
	for name, test := range map[string]struct {
		schedule Schedule
		wakeAt   time.Duration
		want     []int
	}{
		"every":          {schedule: Schedule{Every: 9 * second}, want: []int{0, 5, 10, 15, 20, 29}},
		"pause":          {schedule: Schedule{Pause: 3 * second}, want: []int{0, 4, 8, 13, 18, 22, 26}},
		"no backoff":     {schedule: Schedule{Every: 7 * second, NoBackoff: true}, want: []int{0, 7, 14, 21, 28}},
		"own backoff":    {schedule: Schedule{Retry: sleep.Backoff{First: 3 * second, Max: 6 * second}}, want: []int{0, 4, 11, 18, 25}},
		"woken if idle":  {wakeAt: 20 * second, want: []int{0, 2, 5, 10, 15, 20}},
		"woken to retry": {wakeAt: 7 * second, want: []int{0, 2, 5, 7, 12}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 29500*time.Millisecond)
				defer cancel()
				if test.wakeAt > 0 {
					wake := make(chan struct{}, 1)
					test.schedule.Wake = wake
					time.AfterFunc(test.wakeAt, func() { sleep.Wake(wake) })
				}
				began := time.Now()
				var starts []int
				New(ctx, nil, Spec{}).Run(test.schedule, func(context.Context) error {
					starts = append(starts, int(time.Since(began)/second))
					time.Sleep(second)
					if len(starts) <= 4 {
						return errStep
					}
					return nil
				})
				if !slices.Equal(starts, test.want) {
					t.Errorf("the attempts started at %v, want %v", starts, test.want)
				}
			})
		})
	}
}

func TestFailureLastsUntilSuccessOrCancellation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		outer, set := Collect(t.Context())
		inner, _ := Collect(outer)
		ctx, cancel := context.WithCancel(inner)
		first := New(ctx, nil, Spec{Name: "job"})
		second := New(ctx, nil, Spec{Name: "job"})
		first.Report(errors.New("an earlier error"))
		time.Sleep(Grace)
		expect(t, set, "one failure", false)
		second.Report(errStep)
		first.Report(errStep)
		expect(t, set, "another failure", true)
		if got := set.TaskFailures()[0]; !errors.Is(got.Err, errStep) || time.Since(got.Since) != Grace {
			t.Errorf("got %+v", got)
		}
		first.Report(nil)
		expect(t, set, "the success of one task", false)
		cancel()
		expect(t, set, "the cancellation")
	})
}

func TestPerItemFailureEndsWhenErrorsStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, set := Collect(t.Context())
		job := New(ctx, nil, Spec{PerItem: true})
		job.Report(errStep)
		job.Report(nil)
		time.Sleep(Grace)
		job.Report(errStep)
		expect(t, set, "two failures", true)
		time.Sleep(Quiet + 1)
		expect(t, set, "a quiet period")
		job.Report(errStep)
		expect(t, set, "a new failure", false)
	})
}

// expect checks, for each failure of a set, whether it is persistent.
func expect(t *testing.T, set *Set, after string, persistent ...bool) {
	t.Helper()
	got := set.TaskFailures()
	if !slices.EqualFunc(got, persistent, func(f Failure, want bool) bool { return f.Persistent() == want }) {
		t.Fatalf("after %s: got %+v, want persistence %v", after, got, persistent)
	}
}

func TestWarningsAreThrottled(t *testing.T) {
	t.Parallel()
	const warning, resolved = "[WARN]  it hangs: error=\"no answer\"\n", "[INFO]  resolved: it hangs\n"
	for name, test := range map[string]struct {
		seconds int
		fails   func(second int) bool
		want    string
	}{
		"flapping":          {50, func(s int) bool { return s < 10 || s%2 == 0 }, warning + resolved},
		"a lasting relapse": {180, func(s int) bool { return s != 1 }, warning + resolved + warning},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			job := New(t.Context(), hclog.New(&hclog.LoggerOptions{Output: &log, DisableTime: true}), Spec{Warning: "it hangs"})
			for second := range test.seconds {
				var err error
				if test.fails(second) {
					err = errStep
				}
				job.Report(err)
				time.Sleep(time.Second)
			}
			if log.String() != test.want {
				t.Errorf("%s: the log has:\n%s", name, &log)
			}
		})
	}
}

func TestRegularAttemptsAreAligned(t *testing.T) {
	t.Parallel()
	for _, schedule := range []Schedule{{Every: time.Second}, {Pause: time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer cancel()
			time.Sleep(30 * time.Millisecond)
			var got []int64
			New(ctx, nil, Spec{Name: "test"}).Run(schedule, func(context.Context) error {
				got = append(got, time.Since(began).Milliseconds())
				time.Sleep(time.Millisecond)
				return nil
			})
			if want := []int64{30, 1000, 2000}; !slices.Equal(got, want) {
				t.Errorf("%+v: attempts began at %v ms, want %v", schedule, got, want)
			}
		})
	}
}

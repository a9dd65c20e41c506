package storescan

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// oddStore has entries only in its odd partitions.
type oddStore struct {
	kv.Scanner
	failure error
}

func (s oddStore) Occupied(_ context.Context, partitions []int) ([]int, error) {
	return slices.DeleteFunc(slices.Clone(partitions), func(p int) bool { return p%2 == 0 }), s.failure
}

// withScanner runs a test on a fake clock, with a scanner that works a tenth of the time and 1000 partitions.
func withScanner(t *testing.T, test func(t *testing.T, s *Scanner, partitions []int)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		partitions := make([]int, 1000)
		for i := range partitions {
			partitions[i] = i
		}
		test(t, &Scanner{OneIn: 10, Burst: 10 * time.Millisecond}, partitions)
	})
}

func TestStepRestsAfterASlowRead(t *testing.T) {
	withScanner(t, func(t *testing.T, s *Scanner, partitions []int) {
		// A read of 1 s is paid for after 10 s, less the 100 ms that were saved up.
		for _, step := range []struct {
			after time.Duration
			left  int
		}{{time.Hour, 999}, {8899 * time.Millisecond, 999}, {time.Millisecond, 998}} {
			time.Sleep(step.after)
			partitions = s.Step(t.Context(), partitions, func(int) { time.Sleep(time.Second) })
			if len(partitions) != step.left {
				t.Errorf("after %v: %d partitions are left, want %d", step.after, len(partitions), step.left)
			}
		}
	})
}

func TestExemptTimeEndsAStepButNeedsNoRest(t *testing.T) {
	withScanner(t, func(t *testing.T, s *Scanner, partitions []int) {
		read := func(int) { s.Exempt(func() { time.Sleep(time.Second) }) }
		for want := 999; want > 996; want-- {
			partitions = s.Step(t.Context(), partitions, read)
			if len(partitions) != want {
				t.Fatalf("%d partitions are left, want %d", len(partitions), want)
			}
		}
	})
}

func TestAllReadsOccupiedPartitionsAtItsPace(t *testing.T) {
	withScanner(t, func(t *testing.T, s *Scanner, partitions []int) {
		began := time.Now()
		var read []int
		worked, err := s.All(t.Context(), oddStore{}, partitions[:6], func(p int) error {
			read = append(read, p)
			time.Sleep(time.Second)
			return nil
		})
		if err != nil || worked != 3*time.Second || !slices.Equal(read, []int{1, 3, 5}) {
			t.Errorf("read %v in %v: %v", read, worked, err)
		}
		if took := time.Since(began); took != 20900*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
}

func TestFailedSurveySkipsNothingAndFailedReadStopsAll(t *testing.T) {
	withScanner(t, func(t *testing.T, s *Scanner, partitions []int) {
		var read []int
		_, err := s.All(t.Context(), oddStore{failure: kv.ErrUnavailable}, partitions, func(p int) error {
			read = append(read, p)
			return kv.ErrFull
		})
		if !errors.Is(err, kv.ErrFull) || !slices.Equal(read, []int{0}) {
			t.Errorf("read %v: %v", read, err)
		}
	})
}

func TestScansStopWithTheirContext(t *testing.T) {
	withScanner(t, func(t *testing.T, s *Scanner, partitions []int) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if rest := s.Step(ctx, partitions, func(int) { cancel() }); len(rest) != 999 {
			t.Errorf("%d partitions are left", len(rest))
		}
		worked, err := s.All(ctx, oddStore{}, partitions, func(int) error {
			time.Sleep(time.Second)
			return nil
		})
		if !errors.Is(err, context.Canceled) || worked != time.Second {
			t.Errorf("worked for %v: %v", worked, err)
		}
	})
}

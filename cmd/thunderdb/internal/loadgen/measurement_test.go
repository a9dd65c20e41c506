package loadgen

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestMeasurementCountsWhatHappened(t *testing.T) {
	t.Parallel()
	m := NewMeasurement()
	for ms := range 1000 {
		m.record(reads, time.Duration(ms+1)*time.Millisecond)
	}
	m.miss(reads, time.Hour) // longer than is told apart
	m.record(writes, 0)
	m.fail(writes, errors.New("first"))
	m.fail(writes, errors.New("second"))
	m.took = 2 * time.Second
	d := m.Result()
	near := func(name string, got, want int64) {
		if diff := got - want; max(diff, -diff) > want/500 { // the histogram's three digits
			t.Errorf("%s = %d µs, want %d", name, got, want)
		}
	}
	near("p50", d.Reads.P50, 501_000)
	near("p99", d.Reads.P99, 991_000)
	near("p99.9", d.Reads.P999, 1_000_000)
	near("max", d.Reads.Max, maxLatency)
	if d.Reads.Requests != 1001 || d.Reads.Misses != 1 || d.Writes.Errors != 2 || d.Total.Requests != 1002 ||
		d.Total.Throughput != 501 || d.FirstError != "first" {
		t.Errorf("document = %+v", d)
	}
}

func TestABenchmarkThatMostlyFailsIsNone(t *testing.T) {
	t.Parallel()
	m := NewMeasurement()
	m.record(reads, time.Millisecond)
	m.fail(reads, errors.New("refused"))
	if err := m.Err(); err != nil {
		t.Errorf("with one of two answered: %v", err)
	}
	m.fail(writes, errors.New("late"))
	if err := m.Err(); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("error = %v", err)
	}
}

// While it runs, throughput is reckoned over the time so far.
func TestResultSoFar(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := NewMeasurement()
		m.record(reads, time.Millisecond)
		time.Sleep(2 * time.Second) // of the bubble
		if d := m.Result(); d.Seconds != 2 || d.Total.Throughput != 0.5 {
			t.Errorf("result = %+v", d)
		}
	})
}

package main

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/loadgen"
	"github.com/thunderdb/thunderdb/server"
)

// The live line shows what was measured so far, and leaves nothing behind.
func TestLiveLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var screen bytes.Buffer
		d := loadgen.Result{Seconds: 1, Total: loadgen.Row{Throughput: 300, P50: 2000, P99: 2000}}
		stop := (&liveLine{terminal: true, w: &screen}).follow(func() string { return benchLine(d) })
		time.Sleep(1500 * time.Millisecond) // of the bubble
		stop()
		if got, want := screen.String(), "\r\x1b[K1 s  300/s  p50 2 ms  p99 2 ms  0 errors\r\x1b[K"; got != want {
			t.Errorf("drew %q, want %q", got, want)
		}
	})
}

// Interrupted, a benchmark ends soon and reports what it has.
func TestAnInterruptedBenchmarkReports(t *testing.T) {
	t.Parallel()
	c, err := startCluster(server.Config{}, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.stop(); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	db := connect(t, c.addrs[0])
	m := loadgen.NewMeasurement()
	w := loadgen.Workload{Keys: 10, ReadRatio: 1, Duration: time.Hour, Concurrency: 2}
	go func() {
		defer cancel()
		// An error is the test's end.
		_ = poll(t.Context(), func() (bool, error) { return m.Result().Reads.Misses > 10, nil })
	}()
	w.Run(ctx, db, m)
	if d := m.Result(); d.Total.Errors != 0 || d.Seconds > 60 {
		t.Errorf("document = %+v, want no errors", d)
	}
}

func TestLatencyHasNoExponent(t *testing.T) {
	t.Parallel()
	for micros, want := range map[int64]string{999: "999 µs", 1234: "1.23 ms", 99_960: "100 ms", 999_600: "1000 ms", 1_234_000: "1234 ms"} {
		if got := latency(micros); got != want {
			t.Errorf("latency(%d) = %q, want %q", micros, got, want)
		}
	}
}

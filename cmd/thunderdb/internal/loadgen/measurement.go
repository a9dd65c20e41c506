package loadgen

import (
	"fmt"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// kind distinguishes reads from writes, which are measured separately.
type kind int

const (
	reads kind = iota
	writes
	kinds
)

// maxLatency is the upper bound of the histograms, in microseconds. It exceeds the client's timeout.
const maxLatency = 60_000_000

// Measurement collects a benchmark's latencies and error counts. It is safe for concurrent use.
type Measurement struct {
	began time.Time

	mu    sync.Mutex // guards what follows
	took  time.Duration
	kinds [kinds]tally
	first error // the error of the first failed request
}

// tally holds the statistics of one kind of request.
type tally struct {
	latency        *hdrhistogram.Histogram // latencies of successful requests and misses, in microseconds
	errors, misses int64
}

// NewMeasurement returns a measurement that begins now.
func NewMeasurement() *Measurement {
	m := &Measurement{began: time.Now()}
	for k := range m.kinds {
		m.kinds[k].latency = hdrhistogram.New(1, maxLatency, 3)
	}
	return m
}

// record counts a successful request and its latency.
func (m *Measurement) record(k kind, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.answered(k, took)
}

// miss counts a request whose key was not found, and its latency.
func (m *Measurement) miss(k kind, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.answered(k, took)
	m.kinds[k].misses++
}

func (m *Measurement) answered(k kind, took time.Duration) {
	// The value is within bounds, so it is always recorded.
	_ = m.kinds[k].latency.RecordValue(min(max(1, took.Microseconds()), maxLatency))
}

// fail counts a failed request, and keeps the first error.
func (m *Measurement) fail(k kind, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kinds[k].errors++
	if m.first == nil {
		m.first = err
	}
}

// stop ends the interval over which throughput is calculated.
func (m *Measurement) stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.took = time.Since(m.began)
}

// Result is what bench -o json prints. Latencies are in microseconds.
type Result struct {
	Seconds float64 `json:"seconds"`
	Total   Row     `json:"total"`
	Reads   Row     `json:"reads"`
	Writes  Row     `json:"writes"`
	// FirstError is the first of the errors counted.
	FirstError string `json:"first_error,omitempty"`
}

// Row holds the results for reads, writes or both. Requests excludes Errors, but includes Misses, which are
// reads that found no value.
type Row struct {
	Requests   int64   `json:"requests"`
	Throughput float64 `json:"throughput"` // requests per second
	P50        int64   `json:"p50_us"`
	P99        int64   `json:"p99_us"`
	P999       int64   `json:"p999_us"`
	Max        int64   `json:"max_us"`
	Errors     int64   `json:"errors"`
	Misses     int64   `json:"misses"`
}

func (t *tally) row(took time.Duration) Row {
	p := t.latency.ValueAtPercentilesSlice([]float64{50, 99, 99.9})
	return Row{
		Requests:   t.latency.TotalCount(),
		Throughput: float64(t.latency.TotalCount()) / max(took.Seconds(), 1e-9),
		P50:        p[0],
		P99:        p[1],
		P999:       p[2],
		Max:        t.latency.Max(),
		Errors:     t.errors,
		Misses:     t.misses,
	}
}

// Result returns what has been measured so far.
func (m *Measurement) Result() Result {
	m.mu.Lock()
	defer m.mu.Unlock()
	took := m.took
	if took == 0 { // still running
		took = time.Since(m.began)
	}
	all := tally{latency: hdrhistogram.New(1, maxLatency, 3)}
	for _, t := range m.kinds {
		all.latency.Merge(t.latency) // The histograms have the same bounds, so no samples are dropped.
		all.errors += t.errors
		all.misses += t.misses
	}
	d := Result{
		Seconds: took.Seconds(),
		Total:   all.row(took),
		Reads:   m.kinds[reads].row(took),
		Writes:  m.kinds[writes].row(took),
	}
	if m.first != nil {
		d.FirstError = m.first.Error()
	}
	return d
}

// Err returns an error if more requests failed than succeeded, which makes the results meaningless.
func (m *Measurement) Err() error {
	total := m.Result().Total
	if total.Errors <= total.Requests {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return fmt.Errorf("%d requests failed and %d succeeded; first error: %w", total.Errors, total.Requests, m.first)
}

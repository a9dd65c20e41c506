// Package loadgen sends reads and writes to a cluster, and measures their throughput and latency.
package loadgen

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// Workload describes the requests that a benchmark sends.
type Workload struct {
	ReadRatio   float64 // the fraction of requests that are reads, from 0 to 1
	ValueSize   int     // the size of each value in bytes
	Keys        int     // the number of keys, at least 1
	Zipf        float64 // the Zipf exponent of the key distribution (above 1), or 0 for uniform
	Duration    time.Duration
	Concurrency int // the number of concurrent requests
}

// benchKey returns the i-th key.
func benchKey(i int) string { return fmt.Sprintf("bench:%012d", i) }

// values provides different values of one size without allocating, by slicing a shared buffer.
type values struct {
	size  int
	bytes []byte // Each value is a window of size bytes in this buffer.
}

// spread is how many different values there are.
const spread = 4096

func newValues(size int) values {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	v := values{size: size, bytes: make([]byte, size+spread)}
	r := rand.New(rand.NewSource(1))
	for i := range v.bytes {
		v.bytes[i] = alphabet[r.Intn(len(alphabet))]
	}
	return v
}

// at returns the i-th value. The caller must not modify it.
func (v values) at(i int) []byte {
	i %= spread
	return v.bytes[i : i+v.size : i+v.size]
}

// benchRecords is an io.Reader that generates a workload's keys and values in the text import format.
type benchRecords struct {
	keys   int
	values values
	next   int // the number of the next key to add to buf
	buf    bytes.Buffer
}

// Read implements io.Reader.
func (r *benchRecords) Read(p []byte) (int, error) {
	for r.buf.Len() < len(p) && r.next < r.keys {
		// Writing to a bytes.Buffer cannot fail.
		r.buf.WriteString(benchKey(r.next))
		r.buf.WriteByte(' ')
		r.buf.Write(r.values.at(r.next))
		r.buf.WriteByte('\n')
		r.next++
	}
	if r.buf.Len() == 0 {
		return 0, io.EOF
	}
	return r.buf.Read(p)
}

// Load stores every key of the workload, in bulk.
func (w *Workload) Load(ctx context.Context, c *client.Client) error {
	var first string // the error message of the first rejected record
	records := &benchRecords{keys: w.Keys, values: newValues(w.ValueSize)}
	totals, err := c.Import(ctx, client.Text, records, func(l client.BulkLine) {
		first = cmp.Or(first, l.Error)
	})
	if err != nil {
		return err
	}
	if totals.Failed > 0 {
		return fmt.Errorf("%d of %d were not stored: %s", totals.Failed, w.Keys, first)
	}
	return nil
}

// Run sends requests through c until the duration has passed or ctx is done, and records the results in m.
// Requests that ctx interrupts are not recorded.
func (w *Workload) Run(ctx context.Context, c *client.Client, m *Measurement) {
	end := m.began.Add(w.Duration)
	shared := newValues(w.ValueSize)
	var workers sync.WaitGroup
	for range w.Concurrency {
		workers.Go(func() { w.work(ctx, c, shared, end, m) })
	}
	workers.Wait()
	m.stop()
}

// work is the loop of one worker, which sends requests sequentially until the time end.
func (w *Workload) work(ctx context.Context, c *client.Client, shared values, end time.Time, m *Measurement) {
	r := rand.New(rand.NewSource(rand.Int63()))
	pick := w.picker(r)
	for ctx.Err() == nil && time.Now().Before(end) {
		key := benchKey(pick())
		kind := writes
		if r.Float64() < w.ReadRatio {
			kind = reads
		}
		began := time.Now()
		var err error
		if kind == reads {
			_, err = c.Get(ctx, key)
		} else {
			_, err = c.Put(ctx, key, shared.at(r.Int()))
		}
		took := time.Since(began)
		switch {
		case err == nil:
			m.record(kind, took)
		case errors.Is(err, client.ErrNotFound):
			m.miss(kind, took)
		case ctx.Err() == nil:
			m.fail(kind, err)
		}
	}
}

// picker returns a function that draws key numbers from the configured distribution. A Zipf distribution favors
// low numbers, but hashing still spreads those keys across the cluster.
func (w *Workload) picker(r *rand.Rand) func() int {
	if w.Zipf == 0 {
		return func() int { return r.Intn(w.Keys) }
	}
	z := rand.NewZipf(r, w.Zipf, 1, uint64(w.Keys-1))
	return func() int { return int(z.Uint64()) }
}

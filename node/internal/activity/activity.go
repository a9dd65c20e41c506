// Package activity finds out whether nodes are serving requests, so that rebalancing, loads and purges can yield to them.
// Each node counts its requests, and a [Detector] compares successive counts. A wrong verdict affects only speed.
package activity

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/node/peer"
)

// Question asks a node for a count of requests.
const Question peer.Question[Query, int64] = "activity"

const (
	// sampleEvery is the minimum time between two samples of a node.
	sampleEvery = 100 * time.Millisecond
	askTimeout  = time.Second
)

// Query selects what a node counts. By default, that includes its work as a replica.
type Query struct {
	// ClientsOnly counts only the requests for keys that the node's own clients have sent, without bulk loads.
	ClientsOnly bool `json:"clients_only,omitempty"`
}

// Ask returns the count of another node.
func (q Query) Ask(ctx context.Context, peers *peer.Directory, node string) (count int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return Question.AskNode(ctx, peers, node, q)
}

// Threshold defines when a node is busy.
type Threshold struct {
	// A node is busy once its requests exceed Rate, which is per second, by Burst.
	Rate  float64
	Burst int64
	Hold  time.Duration // A node stays busy for this long after such a sample.
	// Doubt replaces Hold after requests that may all have been recent: those before the first sample, and more than Burst
	// in a sample that is within the rate.
	Doubt time.Duration
}

// Detector tracks whether any of several nodes is busy. The zero value is ready for concurrent use.
type Detector struct {
	mu        sync.Mutex         // It guards the fields below, and the samples.
	samples   map[string]*sample // It has the last sample of each node, by name.
	busyUntil time.Time
}

type sample struct {
	count   int64
	at      time.Time // It is zero until the node has answered.
	nextAt  time.Time // The node is not read again before then.
	credit  float64   // It is the unused part of the threshold's Burst.
	reading bool      // A call of Sample is waiting for the node.
}

// Busy reports whether a recent sample has shown a busy node.
func (d *Detector) Busy() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.busyUntil)
}

// Sample reads a node's count, unless it was read recently or is being read. A failed read changes no verdict.
func (d *Detector) Sample(node string, busy Threshold, read func() (int64, error)) {
	last := d.startReading(node)
	if last == nil {
		return
	}
	count, err := read()
	now := time.Now()

	d.mu.Lock()
	defer d.mu.Unlock()
	last.reading = false
	last.nextAt = now.Add(sampleEvery)
	if err != nil {
		return
	}
	requests := count - last.count
	if requests < 0 { // The node has restarted.
		requests = count
	}
	isFirst := last.at.IsZero()
	credit := last.credit + busy.Rate*now.Sub(last.at).Seconds() - float64(requests)
	switch {
	case !isFirst && credit <= 0:
		d.busyUntil = now.Add(busy.Hold)
	case requests > busy.Burst, isFirst && requests > 0:
		credit = 1 // A second request in quick succession settles the doubt.
		if d.busyUntil.Sub(now) < busy.Doubt {
			d.busyUntil = now.Add(busy.Doubt)
		}
	}
	last.credit = max(0, min(credit, float64(busy.Burst)))
	last.count = count
	last.at = now
}

// startReading returns a node's last sample if the next one is due, and otherwise nil.
func (d *Detector) startReading(node string) *sample {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.samples == nil {
		d.samples = map[string]*sample{}
	}
	last := d.samples[node]
	if last == nil {
		last = new(sample)
		d.samples[node] = last
	}
	if last.reading || time.Now().Before(last.nextAt) {
		return nil
	}
	last.reading = true
	return last
}

package overload

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

const (
	// Many clients leave if there are minDepartures recent departures, and one for every servedPerDeparture calls served.
	minDepartures      = 4
	servedPerDeparture = 20
	// halfLife is how quickly departures are forgotten.
	halfLife = time.Second
)

// stayOf returns how long after its last byte a client disconnected, or 0 if it has not or that is unknown.
// Clients reset a connection to withdraw a request, so a reset counts as having just happened.
func stayOf(client socket.State) time.Duration {
	if client.Aborted {
		return client.Waited
	}
	return client.Stayed
}

// departures compares the recent numbers of clients that have left the queue and that were served from it.
type departures struct {
	left, served float64
	// meanWait is a moving average of the time after which they left, and weight the sum of those times. Short waits
	// count less, because those clients have often spent most of their timeout on connecting.
	meanWait, weight time.Duration
	halvedAt         time.Time
}

// measure adds the wait of a client that has left to the average.
func (d *departures) measure(waited time.Duration) {
	d.weight += waited
	d.meanWait += time.Duration(float64(waited-d.meanWait) * float64(waited) / float64(max(1, d.weight)))
}

// fade halves the counts once per halfLife, and returns how often it has done so.
func (d *departures) fade(now time.Time) (halvings int) {
	halvings = int(min(now.Sub(d.halvedAt)/halfLife, 30))
	if halvings <= 0 {
		return 0
	}
	divisor := float64(int(1) << halvings)
	d.left /= divisor
	d.served /= divisor
	d.weight >>= halvings
	d.halvedAt = now
	return halvings
}

// areMany reports whether clients are giving up. A few disconnects may come from clients that need no reply.
func (d *departures) areMany() bool {
	return d.left >= minDepartures && d.left*servedPerDeparture >= d.served
}

// patience returns how long clients wait before they leave, or 0 if few do.
func (d *departures) patience() time.Duration {
	if !d.areMany() {
		return 0
	}
	return d.meanWait
}

// flooded reports whether more clients leave than are served.
func (d *departures) flooded() bool { return d.left > d.served }

// allowedLatency returns the part of the clients' patience that a call may use, or 0 if few leave. More is better for
// the throughput, because batches are then larger. In a flood the newest request runs first, so it has hardly waited.
func (d *departures) allowedLatency() time.Duration {
	if d.flooded() {
		return d.patience() / 2
	}
	return d.patience() / 3
}

package overload

import (
	"net/netip"
	"slices"
	"time"
)

const (
	// Many clients leave if there are minDepartures recent departures, and one for every servedPerDeparture calls served.
	minDepartures      = 4
	servedPerDeparture = 20
	// halfLife is how quickly departures are forgotten.
	halfLife = time.Second
)

// stayLimits separate the classes of times for which clients stay. They lie between the usual client timeouts.
var stayLimits = [...]time.Duration{
	350 * time.Millisecond, 700 * time.Millisecond, 1400 * time.Millisecond, 2500 * time.Millisecond, 4 * time.Second, 7 * time.Second,
}

// rareHosts is the class for hosts of which few clients have left, after any time.
const rareHosts = len(stayLimits) + 1

func classOf(stayed time.Duration) int {
	class, _ := slices.BinarySearch(stayLimits[:], stayed)
	return class
}

// departures compares the recent numbers of clients that have left the queue and that were served from it.
type departures struct {
	left, served float64
	byClass      [rareHosts + 1]float64
	byHost       counts[netip.Addr]
	// meanWait is a moving average of the time after which they left, and weight the sum of those times. Short waits
	// count less, because those clients have often spent most of their timeout on connecting.
	meanWait, weight time.Duration
	halvedAt         time.Time
}

// add counts a client that has disconnected some time after its last byte, and returns its class.
func (d *departures) add(host netip.Addr, stayed time.Duration) (class int) {
	class = classOf(stayed)
	if d.byHost.add(host, 1) < minDepartures {
		class = rareHosts
	}
	d.left++
	d.byClass[class]++
	return class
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
	for class := range d.byClass {
		d.byClass[class] /= divisor
	}
	d.byHost.halve(halvings)
	d.weight >>= halvings
	d.halvedAt = now
	return halvings
}

func (d *departures) areMany(left float64) bool {
	return left >= minDepartures && left*servedPerDeparture >= d.served
}

// isTimeout reports whether many clients of a class leave. A single disconnect cannot tell a client that has given up
// from one that needs no reply.
func (d *departures) isTimeout(class int) bool { return d.areMany(d.byClass[class]) }

// patience returns how long clients wait before they leave, or 0 if few do.
func (d *departures) patience() time.Duration {
	if !d.areMany(d.left) {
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

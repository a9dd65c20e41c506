package overload

import (
	"cmp"
	"math/bits"
	"time"
)

// One call to an executor can be as much work as thousands of others, so a burst of them is too much long before the
// first has ended. Such calls are admitted by their weight instead of their number:
//
//  1. Each executor has a lane for each range of sizes, so a call waits only behind others of about its size.
//  2. A lane's bound is always in effect. A call is admitted while the weight in progress is below the bound.
//  3. The bound follows Little's law, like that of limit.go. It is measured in rounds, and by the slowest call of each,
//     because calls in a batch overtake those in the background.
//  4. While a round takes longer than a call should, the bound falls. That keeps new calls from starving the old ones.
//  5. If a call is quick meanwhile, the old ones may be stuck, as behind a lock. The first bound then applies without them.

const (
	// A call weighs one for each key, and for each bytesPerKey of its arguments.
	bytesPerKey = 4 << 10
	// minWeight is the weight from which a call is weighed. Each further lane starts at four times the weight.
	minWeight = 16
	// scriptWeight is the least weight of a script, because it need not declare its keys.
	scriptWeight = 64
	// scriptLanes is the number of lanes among which scripts of equal weight are spread.
	scriptLanes = 61

	// firstRate is the weight per second that an idle lane expects even a busy executor to serve for this node.
	firstRate = 512
	// baseBound is added to every bound, as minLimit is.
	baseBound = 128
	// probeWeight is the weight that passes stuck calls in each period without progress.
	probeWeight = 512
	// A round raises the bound to at most usualGrowth times its weight, or to idleGrowth times if the executor is
	// nearly idle. It counts as that if a call could take idleRatio times as long.
	idleGrowth = 4
	idleRatio  = 16
	// roundTrips is about how many round trips a call takes, with those of the batch before its own.
	roundTrips = 16
)

// Work describes a call to an executor.
type Work struct {
	// Journal identifies the executor.
	Journal int
	// Keys is about how many keys the call names, and Bytes is the size of its arguments.
	Keys, Bytes int
	// Script is a hash of its script, or 0 if it has none. A short script then rarely waits behind long ones.
	Script uint32
	// Timeout is how long a call of this size may take.
	Timeout time.Duration
	// Distance is the round trip to other nodes without load, or 0 if they are near.
	Distance time.Duration
}

// Weighed reports whether the call is admitted by its weight. Otherwise it is of the kind Transaction.
func (w *Work) Weighed() bool { return w.weight() >= minWeight }

func (w *Work) size() int { return w.Keys + w.Bytes/bytesPerKey }

func (w *Work) weight() int {
	if w.Script > 0 {
		return max(w.size(), scriptWeight)
	}
	return w.size()
}

// target returns how long the call should take while its client stays.
func (w *Work) target() time.Duration {
	return min(w.Timeout/10+roundTrips*w.Distance, w.Timeout*2/5)
}

// firstBound returns the bound for such calls while nothing is known about the executor's speed.
func (w *Work) firstBound() int { return max(baseBound, int(firstRate*w.target().Seconds())) }

// laneID says which calls share a weightedLane.
type laneID struct{ journal, size, script int }

func (w *Work) laneID() laneID {
	id := laneID{journal: w.Journal, size: (bits.Len(uint(w.size())) - 1) / 2}
	if w.Script > 0 {
		id.script = 1 + int(w.Script%scriptLanes)
	}
	return id
}

// round is the calls that were in progress at one moment. It ends with the last of them.
type round struct {
	// number is above that in the tickets of its calls.
	number uint64
	began  time.Time
	// load is the weight of its calls, and pending that of those which have not ended.
	load, pending int
	// slowest is the highest latency among the others. succeeded is set if one of them has succeeded.
	slowest   time.Duration
	succeeded bool
}

// weighedCall is a call in progress.
type weighedCall struct {
	began  time.Time
	weight int
}

// weightedLane admits calls by their weight. The lane's mutex guards its fields.
type weightedLane struct {
	lane
	outage func() bool
	// load is the weight in progress. maxLoad is its bound, which a round last confirmed at the time confirmedAt.
	load, maxLoad int
	confirmedAt   time.Time
	round         round
	// calls has the calls in progress, by the ID in their tickets.
	calls map[uint64]weighedCall
	// newest is the last call that was admitted, and took is the last latency that was measured.
	newest Work
	took   time.Duration
	// slowAt is when a slow call last ended while others were waiting.
	slowAt time.Time
	// progressAt is when a call was last admitted, or has last ended.
	progressAt time.Time
	// quickAt is when a call has last succeeded in a quarter of its target.
	quickAt time.Time
}

func newWeightedLane(outage func() bool) *weightedLane {
	l := &weightedLane{outage: outage, maxLoad: baseBound, calls: map[uint64]weighedCall{}}
	l.bound = l
	l.bounded.Store(true)
	return l
}

func (l *weightedLane) tryEnter(w *Work) Ticket {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.load == 0 && now.Sub(l.progressAt) >= calm {
		l.maxLoad = w.firstBound()
	}
	if l.mustQueue() {
		return Ticket{}
	}
	return l.enter(now, w)
}

func (l *weightedLane) enter(now time.Time, w *Work) Ticket {
	ticket := Ticket{weighted: l, began: now, weight: w.weight(), round: l.round.number, id: l.entered.Add(1)}
	l.calls[ticket.id] = weighedCall{began: now, weight: ticket.weight}
	idle := l.load == 0
	l.load += ticket.weight
	l.newest = *w
	l.progressAt = now
	if idle {
		l.beginRound(now)
	}
	return ticket
}

func (l *weightedLane) beginRound(now time.Time) {
	l.round = round{number: l.round.number + 1, began: now, load: l.load, pending: l.load}
}

func (l *weightedLane) leave(t *Ticket, succeeded bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.left.Add(1)
	l.load -= t.weight
	delete(l.calls, t.id)
	l.progressAt = now
	l.queue.departures.fade(now)
	r := &l.round
	if t.round < r.number {
		r.pending -= t.weight
		r.succeeded = r.succeeded || succeeded
		if succeeded || !l.outage() { // Too much load makes calls time out.
			r.slowest = max(r.slowest, now.Sub(t.began))
		}
	}
	ended := r.pending == 0
	l.adjust(now)
	if succeeded && now.Sub(t.began) <= l.allowed(l.newest.target())/4 {
		l.quickAt = now
	}
	l.passStuck(now)
	l.dispatch(now)
	if ended { // The next round must have the calls that a higher bound has admitted.
		l.beginRound(now)
	}
}

// adjust applies rules 3 and 4 after a call has ended.
func (l *weightedLane) adjust(now time.Time) {
	r := &l.round
	target := l.allowed(l.newest.target())
	latency := max(1, r.slowest)
	if age := now.Sub(r.began); age > target && r.pending > 0 && !l.outage() {
		latency = max(latency, age)
	}
	ratio := float64(target) / float64(latency)
	wanted := baseBound + int(float64(r.load)*min(ratio, usualGrowth))
	if ratio >= idleRatio {
		wanted = max(baseBound+idleGrowth*r.load, l.newest.firstBound())
	}
	switch {
	case ratio < 1:
		l.maxLoad = wanted
	case r.pending > 0, !r.succeeded:
		return
	case now.Sub(l.confirmedAt) >= calm:
		l.maxLoad = wanted
	default: // A quick round of few calls says nothing against a higher bound.
		l.maxLoad = max(l.maxLoad, wanted)
	}
	if 2*wanted >= l.maxLoad {
		l.confirmedAt = now
	}
	l.took = latency
	if latency > target/2 && l.queue.len() > 0 {
		l.slowAt = now
		l.noteSlow(now)
	}
}

// passStuck applies rule 5.
func (l *weightedLane) passStuck(now time.Time) {
	target := l.allowed(l.newest.target())
	if now.Sub(l.quickAt) > target || now.Sub(l.round.began) <= target {
		return
	}
	stuck := 0
	for _, call := range l.calls {
		if now.Sub(call.began) > target {
			stuck += call.weight
		}
	}
	l.maxLoad = max(l.maxLoad, stuck+l.newest.firstBound())
}

// allowed lowers a target while clients leave.
func (l *weightedLane) allowed(target time.Duration) time.Duration {
	if allowed := l.queue.departures.allowedLatency(); allowed > 0 {
		return min(target, max(allowed, minDelay+roundTrips/2*l.newest.Distance))
	}
	return target
}

// The remaining methods implement bound.

// limit assumes that further calls weigh as much as the last one.
func (l *weightedLane) limit() int {
	weight := cmp.Or(l.newest.weight(), minWeight)
	if free := l.maxLoad - l.load; free > 0 {
		return l.running() + (free+weight-1)/weight
	}
	return l.running()
}

// latency is at least the target, which calls reach soon after a queue has formed.
func (l *weightedLane) latency() time.Duration { return max(l.took, l.allowed(l.newest.target())) }

func (l *weightedLane) lastSlow() time.Time { return l.slowAt }

func (l *weightedLane) admit(now time.Time, req *Request) Ticket { return l.enter(now, req.Work) }

// passStalled lets one call pass. During an outage, the calls in progress are probably stuck and not queued, so the
// bound quadruples.
func (l *weightedLane) passStalled(now time.Time) {
	l.passStuck(now)
	periods := int(now.Sub(l.progressAt) / max(silence, 2*l.newest.target()))
	switch {
	case periods > 0 && l.outage():
		l.maxLoad = max(l.maxLoad, 4*l.load)
	case periods*probeWeight >= l.newest.weight():
		l.maxLoad = max(l.maxLoad, l.load+1)
	}
}

package overload

import (
	"cmp"
	"math"
	"time"
)

// The bound follows Little's law: if calls take a time L with n in progress, n*T/L of them take the target time T.
// Only successful calls are measured. Calls that are stuck in an outage raise n but not L, so they raise the bound.
// So would calls in a long queue that others bypass. Without an outage, the measured throughput therefore caps it too.

const (
	// minLimit is added to every bound. It also makes nodes that share a bottleneck converge on equal shares.
	minLimit = 4
	// fewCalls is how many calls in progress are not taken for a queue.
	fewCalls = 8
	// manyCalls is how many calls in progress start a bound if none of them ends.
	manyCalls = 32
	// usualDelay is how long admitted calls may queue inside the cluster while clients stay. While they leave, it
	// follows their patience, between minDelay and the limiter's maxDelay.
	usualDelay = 500 * time.Millisecond
	minDelay   = 250 * time.Millisecond
	// maxBatchDelay is the maxDelay of calls that share an executor's batches, and so take about equally long. Plain calls
	// do not: one that is forwarded to the busiest node can take several times the mean.
	maxBatchDelay = 750 * time.Millisecond
	// One window raises the bound by at most usualGrowth. While clients leave it is carefulGrowth, because an overshoot
	// then wastes all the calls in progress.
	usualGrowth   = 2.0
	carefulGrowth = 1.2
	// slowDelay is the queueing from which there is a bound. It is lower, because measurements lag.
	slowDelay = 150 * time.Millisecond
	// A window of measurements has at least this duration and this many samples.
	minWindow  = 100 * time.Millisecond
	minSamples = 4
	// slowWindow is its duration while calls are slow, and therefore end in irregular batches.
	slowWindow = 400 * time.Millisecond
	// silence is the least time without a success after which the calls in progress count as stalled.
	silence = 500 * time.Millisecond
	// calm is how long a bound stays in effect after it was last needed.
	calm = 5 * time.Second
)

// load is the mean latency of some calls, and the mean number of calls in progress at their start.
type load struct {
	latency time.Duration
	running float64
}

// window sums up measurements.
type window struct {
	began   time.Time
	samples int
	sum     load
	// earliest is the first start of a call, and peak the most calls in progress at a start or end.
	earliest time.Time
	peak     int
}

func (w *window) mean() load {
	return load{latency: max(1, w.sum.latency/time.Duration(w.samples)), running: w.sum.running / float64(w.samples)}
}

// rate returns the samples per second, not counting any idle time before the first call.
func (w *window) rate(now time.Time) float64 {
	return float64(w.samples) / max(minWindow, min(now.Sub(w.began), now.Sub(w.earliest))).Seconds()
}

// limiter computes the bound of one lane. It is not safe for concurrent use.
type limiter struct {
	outage   func() bool
	maxDelay time.Duration
	// limit is 0 while there is no bound.
	limit  int
	window window
	// last is the load of the previous window.
	last load
	// peakRate is the most successes per second in recent windows. It fades slowly, so that a pause does not erase it.
	peakRate float64
	// base estimates the latency without queueing. It is 0 before the first window ends.
	base time.Duration
	// reference is an earlier load in the current series of slow windows, or zero.
	reference   load
	referenceAt time.Time
	// slowAt is when a window's latency last showed queueing.
	slowAt time.Time
	// progressAt is the time of the last success or probe.
	progressAt time.Time
	// pileUp is when many calls were first seen in progress since the last one ended.
	pileUp struct {
		since time.Time
		ended uint64
	}
}

// checkPileUp starts a bound if many calls are in progress and none ends. Without it, a sudden burst could be admitted
// whole before its first slow reply. ended counts all calls that have ended.
func (l *limiter) checkPileUp(now time.Time, running int, ended uint64) {
	if l.pileUp.since.IsZero() || l.pileUp.ended != ended {
		l.pileUp.since = now
		l.pileUp.ended = ended
	}
	if l.limit > 0 || now.Sub(l.pileUp.since) < 2*l.base+minDelay || l.outage() {
		return
	}
	l.limit = running + fewCalls
	l.slowAt = now
	l.progressAt = now
}

// observe records a successful call. If that ends a window, it returns the window's samples per minWindow. allowed
// is how long a call may take so that its client stays, or 0 if clients stay anyway.
func (l *limiter) observe(now time.Time, call *Ticket, running int, allowed time.Duration) (density int, ended bool) {
	l.progressAt = now
	w := &l.window
	w.samples++
	w.sum.latency += now.Sub(call.began)
	w.sum.running += float64(call.running)
	w.peak = max(w.peak, call.running, running)
	if w.samples == 1 || call.began.Before(w.earliest) {
		w.earliest = call.began
	}
	elapsed := now.Sub(w.began)
	length := minWindow
	if now.Sub(l.slowAt) < 2*slowWindow {
		length = slowWindow
	}
	if w.samples < minSamples || elapsed < length {
		return 0, false
	}
	density = int(time.Duration(w.samples) * minWindow / elapsed)
	l.last = w.mean()
	l.peakRate = max(w.rate(now), l.peakRate*3/4)
	l.learnBase(w, allowed)
	l.adjust(now, w, allowed)
	l.window = window{began: now}
	return density, true
}

// learnBase updates base from the last window.
func (l *limiter) learnBase(w *window, allowed time.Duration) {
	// The latency has another cause than load, such as distance, if halving the load has not changed it.
	halved := w.earliest.After(l.referenceAt) && l.last.running <= l.reference.running/2
	unchanged := (l.last.latency - l.reference.latency).Abs() <= l.reference.latency/5
	switch {
	case l.base == 0: // The first calls may be part of a burst already.
		l.base = min(l.last.latency, slowDelay)
	case l.last.latency < l.base:
		l.base = (l.base + l.last.latency) / 2
	case w.peak <= fewCalls:
		l.base += (l.last.latency - l.base) / 8
	case halved && unchanged && allowed == 0:
		l.base = l.last.latency
	}
	if halved {
		l.reference = load{}
	}
}

// adjust sets the bound from the last window.
func (l *limiter) adjust(now time.Time, w *window, allowed time.Duration) {
	target := 2*l.base + usualDelay
	growth := usualGrowth
	if allowed > 0 {
		growth = carefulGrowth
		target = l.base + min(max(allowed-l.base, minDelay), l.maxDelay)
	}
	ratio := float64(target) / float64(l.last.latency)
	wanted := minLimit + int(math.Ceil(l.last.running*min(ratio, growth)))
	slow := l.last.latency > min(l.base+slowDelay, target/2) && w.peak > fewCalls
	if slow {
		l.slowAt = now
	}
	if now.Sub(l.slowAt) < calm/2 && !l.outage() {
		const headroom = 1.5
		wanted = min(wanted, minLimit+int(headroom*l.peakRate*target.Seconds()))
	}
	switch {
	case slow:
		l.limit = max(wanted, min(cmp.Or(l.limit, w.peak), w.peak)*2/3) // One hiccup must not cut the throughput.
	case l.limit > 0:
		l.limit = max(l.limit, wanted)
	}
	switch {
	case ratio >= 1:
		l.reference = load{}
	case l.last.running > l.reference.running:
		l.reference = l.last
		l.referenceAt = now
	}
}

// stalled reports whether the bound is reached, and no call has succeeded for a while.
func (l *limiter) stalled(now time.Time, running int) bool {
	return running >= l.limit && now.Sub(l.progressAt) >= min(max(silence, 2*l.last.latency), 4*silence)
}

// probe lets a few calls pass stalled ones. If they succeed quickly, that raises the bound. During an outage, the
// stalled calls are probably stuck and not queued, so the bound quadruples.
func (l *limiter) probe(now time.Time, running int) {
	l.progressAt = now
	l.limit = running + minSamples
	if l.outage() {
		l.limit += 3 * running
	}
}

package overload

import "time"

// A storm can bring more connections than fit in the queue, or than the CPU can accept. A full backlog would then
// lock out all hosts alike, including those of health checks. So the kernel is told to ignore enough of the attempts
// of the busy hosts that the backlog stays short.

const (
	// throttleStep is how often the share is adjusted, by at most these factors.
	throttleStep     = 200 * time.Millisecond
	maxRise, maxFall = 2.0, 4.0
	minShare         = 1.0 / 256
	// The throttle leaves the part headroom of the queue and of the accept rate to the other hosts.
	headroom = 0.25
	// A listener may use the part ownShare of the queue even if the others have filled it.
	ownShare = 1.0 / 16
)

// throttle computes the share of the busy hosts' attempts to connect that a listener can take.
type throttle struct {
	// ignored is 1 minus the share.
	ignored float64
	// accepted counts the connections since last.
	accepted int
	last     intake
}

// intake is the state of a listener at one time.
type intake struct {
	at time.Time
	// queued and backlog count the connections in the listener's queue and in the kernel's.
	queued, backlog int
	// spare is how much the queue may grow. It is negative if it should shrink.
	spare float64
	// maxRate is how many connections a second the listener can accept.
	maxRate float64
}

func (t *throttle) share() float64 { return 1 - t.ignored }
func (t *throttle) active() bool   { return t.ignored > 0 }

// adjust sets the share so that the backlog empties, and the queue reaches its allowed length, within a pacePeriod.
func (t *throttle) adjust(now intake) {
	elapsed := now.at.Sub(t.last.at).Seconds()
	arrivalRate := float64(max(1, t.accepted+now.backlog-t.last.backlog)) / elapsed
	drainRate := float64(t.accepted+t.last.queued-now.queued) / elapsed
	wantedRate := min(drainRate+now.spare/pacePeriod.Seconds(), now.maxRate*(1-headroom))
	wantedRate -= float64(now.backlog) / pacePeriod.Seconds()

	factor := min(max(wantedRate/arrivalRate, 1/maxFall), maxRise)
	t.ignored = 1 - min(max(t.share()*factor, minShare), 1)
	t.accepted = 0
	t.last = now
}

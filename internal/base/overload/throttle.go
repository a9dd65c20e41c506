package overload

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/socket"
)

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
	// A host is not busy if the average host makes lightFactor times as many attempts.
	lightFactor = 16
)

// throttle computes the share of the busy hosts' attempts to connect that a listener can take.
type throttle struct {
	// ignored is 1 minus the share.
	ignored float64
	// accepted counts the connections since last.
	accepted int
	last     intake
	// attempts estimates those of each host, including the ignored ones.
	attempts counts[netip.Addr]
	// busy has the hosts that are throttled.
	busy map[netip.Addr]bool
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

// weightOf returns how many attempts a connection from a host stands for.
func (t *throttle) weightOf(host netip.Addr) int {
	if t.busy[host] {
		return int(1 / t.share())
	}
	return 1
}

// count records an accepted connection.
func (t *throttle) count(host netip.Addr) {
	t.accepted++
	t.attempts.add(host, t.weightOf(host))
}

// chooseBusy selects the hosts to throttle.
func (t *throttle) chooseBusy() []netip.Addr {
	total := 0
	for _, attempts := range t.attempts {
		total += attempts
	}
	hosts := slices.DeleteFunc(slices.Collect(maps.Keys(t.attempts)), func(host netip.Addr) bool {
		return t.attempts[host] <= max(quietConnections, total/len(t.attempts)/lightFactor)
	})
	slices.SortFunc(hosts, func(a, b netip.Addr) int { return t.attempts[b] - t.attempts[a] })
	hosts = hosts[:min(len(hosts), socket.MaxThrottledHosts)]
	t.busy = map[netip.Addr]bool{}
	for _, host := range hosts {
		t.busy[host] = true
	}
	return hosts
}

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

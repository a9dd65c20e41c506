package overload

import (
	"math"
	"net"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/base/socket"
)

// A new connection costs more CPU time than a small request, and clients reconnect after each timeout. That alone can
// saturate a node. So while its CPU is saturated and enough new connections are queued already, a listener accepts
// more only at a limited rate. If it falls a second behind, it also shortens the kernel's backlog, which would otherwise
// fill up with clients that have left. The kernel ignores further attempts to connect, and clients repeat them.

const (
	// acceptsPerCPU is that rate, per second. With a short backlog, it is shortAcceptsPerCPU.
	acceptsPerCPU      = 2000
	shortAcceptsPerCPU = 500
	// saturation is the fraction of its CPU limit from which a process counts as saturated.
	saturation = 0.7
	// paceStep is how long a listener sleeps before it checks again.
	paceStep = 20 * time.Millisecond
	// pacePeriod is how often it measures its rate and the CPU. The short backlog holds half a period's connections.
	pacePeriod = 500 * time.Millisecond
	minBacklog = 16
	// restoreAfter is how long the backlog stays short after that was last needed.
	restoreAfter = 3 * time.Second
)

// Pace returns a listener that slows down under overload, or l itself unless that is a [socket.DirectListener]. Only
// one goroutine may call its Accept.
func (g *Gate) Pace(l net.Listener) net.Listener {
	tcp, ok := l.(socket.DirectListener)
	if !ok {
		return l
	}
	return &pacedListener{Listener: l, pacer: pacer{
		crowded: g.crowded, congested: g.Congested, cpuTime: cpuTime, cpuLimit: process.CPULimit, kernel: tcp,
	}}
}

func cpuTime() time.Duration {
	user, system, _ := process.CPUTime() // If it is unknown, the process never counts as saturated.
	return time.Duration(user + system)
}

type pacedListener struct {
	net.Listener
	pacer pacer
}

// Accept implements net.Listener.
func (l *pacedListener) Accept() (net.Conn, error) {
	l.pacer.wait()
	return l.Listener.Accept()
}

// backlog is the kernel's queue of connections.
type backlog interface {
	Backlog() int
	SetBacklog(int)
}

// pacer decides when a listener accepts its next connection.
type pacer struct {
	crowded, congested func() bool
	cpuTime            func() time.Duration
	cpuLimit           func() float64
	kernel             backlog

	current period
	// cpusUsed and acceptRate are those of the previous period.
	cpusUsed, acceptRate float64
	// allowance is the number of connections to accept before the next sleep.
	allowance float64
	// shortAt is when a short backlog was last needed, or zero if it is not short.
	shortAt time.Time
}

// period is an interval of measurement.
type period struct {
	began    time.Time
	cpuTime  time.Duration // at its start
	cpuLimit float64       // 0 until it is needed
	accepted int
}

func (p *pacer) wait() {
	p.measure()
	p.current.accepted++
	for p.crowded() && p.saturated() {
		if p.allowance >= 1 {
			p.allowance--
			return
		}
		began := time.Now()
		time.Sleep(paceStep)
		p.allowance += p.rate() * min(time.Since(began), pacePeriod).Seconds()
		p.measure()
	}
}

func (p *pacer) rate() float64 {
	if p.shortAt.IsZero() {
		return acceptsPerCPU * p.current.cpuLimit
	}
	return shortAcceptsPerCPU * p.current.cpuLimit
}

func (p *pacer) saturated() bool {
	if p.current.cpuLimit == 0 {
		p.current.cpuLimit = p.cpuLimit()
	}
	return p.cpusUsed >= saturation*p.current.cpuLimit
}

// measure starts the next period if it is due.
func (p *pacer) measure() {
	elapsed := time.Since(p.current.began)
	if elapsed < pacePeriod {
		return
	}
	next := period{began: time.Now(), cpuTime: p.cpuTime()}
	p.cpusUsed = float64(next.cpuTime-p.current.cpuTime) / float64(elapsed)
	p.acceptRate = float64(p.current.accepted) / elapsed.Seconds()
	tolerated := max(minBacklog, int(p.acceptRate))
	if !p.shortAt.IsZero() {
		tolerated = p.shortBacklog() / 2
	}
	fallenBehind := p.kernel.Backlog() >= tolerated
	p.current = next
	if fallenBehind && p.congested() && p.saturated() {
		p.shortAt = next.began
	}
	switch {
	case p.shortAt.IsZero():
	case time.Since(p.shortAt) < restoreAfter:
		p.kernel.SetBacklog(p.shortBacklog())
	default:
		p.shortAt = time.Time{}
		p.kernel.SetBacklog(math.MaxInt32)
	}
}

func (p *pacer) shortBacklog() int {
	return max(minBacklog, int(p.acceptRate*pacePeriod.Seconds()/2))
}

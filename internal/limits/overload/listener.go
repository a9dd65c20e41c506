package overload

import (
	"math"
	"net"
	"runtime"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// A new connection costs more CPU time than a small request, and clients reconnect after each timeout. That alone can
// saturate a node, and the kernel's backlog then fills up with clients that have left. So an overloaded listener moves
// its backlog to a pendingQueue, and opens those connections only as fast as the gate admits their requests.

const (
	// These are per second and CPU. acceptsPerCPU limits the connections that enter the queue. opensPerCPU leave it
	// even while the gate is crowded, since they may not need the gate, and probesPerCPU may skip it. So may
	// quietPerCPU TLS handshakes of quiet sources.
	acceptsPerCPU = 25_000
	opensPerCPU   = 100
	probesPerCPU  = 500
	quietPerCPU   = 200
	// maxBatch is how many connections a listener opens before it yields, so that their requests reach the gate.
	maxBatch = 256
	// The queues together hold at most maxQueued connections, and one in descriptorShare of the file descriptors.
	maxQueued       = 1 << 14
	descriptorShare = 8
	// Connections are queued from when the process uses the fraction saturated of the CPU time that it can get, until
	// it uses less than relaxed.
	saturated = 0.7
	relaxed   = 0.4
	// paceStep is how often a listener with a queue empties the backlog.
	paceStep = 20 * time.Millisecond
	// pacePeriod is how often it measures the CPU. The backlog holds what it may accept in that time.
	pacePeriod = 500 * time.Millisecond
	// longBacklog is the length from which it has fallen behind.
	longBacklog = 16
)

// Pace returns a listener that queues connections under overload, or l itself unless that is a [socket.DirectListener].
// One goroutine must call Accept until it fails.
func (g *Gate) Pace(l net.Listener) net.Listener {
	tcp, ok := l.(socket.DirectListener)
	if !ok {
		return l
	}
	capacity := min(maxQueued, process.FileLimit()/descriptorShare)
	return &pacedListener{
		kernelListener: tcp, queue: pendingQueue{gate: g, capacity: capacity},
		vacancies: g.vacancies, congested: g.Congested, cpu: newCPUMeter(),
	}
}

// kernelListener is a [socket.DirectListener].
type kernelListener interface {
	net.Listener
	AcceptPending(limit int) ([]socket.Pending, error)
	Backlog() int
	SetBacklog(int)
}

type pacedListener struct {
	kernelListener
	vacancies func() int
	congested func() bool
	cpu       cpuMeter
	queue     pendingQueue

	queueing bool
	// filledAt is when the backlog was last moved to the queue.
	filledAt       time.Time
	accepts, opens allowance
	// batch is how many connections may be opened before the gate is asked again.
	batch int
}

// Accept implements net.Listener.
func (l *pacedListener) Accept() (net.Conn, error) {
	for l.needsQueue() {
		if err := l.fill(); err != nil {
			l.queue.close()
			return nil, err
		}
		next := l.next()
		if next == nil {
			l.batch = 0
			time.Sleep(paceStep)
			continue
		}
		if c, err := next.Open(); err == nil { // The failure of one connection must not stop the server.
			return c, nil
		}
	}
	if l.queueing {
		l.queueing = false
		l.batch = 0
		l.SetBacklog(math.MaxInt32)
	}
	return l.kernelListener.Accept()
}

func (l *pacedListener) needsQueue() bool {
	l.cpu.measure()
	if l.queue.len() > 0 {
		return true
	}
	return l.congested() && l.cpu.load() >= saturated && (l.vacancies() <= 0 || l.Backlog() >= longBacklog)
}

// fill moves the backlog to the queue, if that is due.
func (l *pacedListener) fill() error {
	elapsed := time.Since(l.filledAt)
	if elapsed < paceStep && l.queue.len() > 0 {
		return nil
	}
	cpus := l.cpu.limit()
	if !l.queueing {
		l.queueing = true
		l.SetBacklog(int(acceptsPerCPU * cpus * pacePeriod.Seconds()))
	}
	l.filledAt = time.Now()
	l.accepts.refill(acceptsPerCPU*cpus, elapsed)
	l.opens.refill(opensPerCPU*cpus, elapsed)
	l.queue.probes.refill(probesPerCPU*cpus, elapsed)
	l.queue.quiet.refill(quietPerCPU*cpus, elapsed)
	accepted, err := l.AcceptPending(min(int(l.accepts), l.queue.space()))
	l.accepts -= allowance(len(accepted))
	l.queue.update(accepted)
	return err
}

// next returns the connection to open now, or nil.
func (l *pacedListener) next() socket.Pending {
	if c := l.queue.takeDue(); c != nil {
		return c
	}
	if l.batch <= 0 {
		runtime.Gosched()
		l.batch = maxBatch
		if l.cpu.load() >= relaxed {
			l.batch = min(maxBatch, l.vacancies())
		}
	}
	if !l.opens.take() && l.batch <= 0 {
		return nil
	}
	l.batch--
	return l.queue.take()
}

// allowance is a token bucket that holds the tokens of one pacePeriod.
type allowance float64

func (a *allowance) refill(perSecond float64, elapsed time.Duration) {
	*a = allowance(min(float64(*a)+perSecond*elapsed.Seconds(), 1+perSecond*pacePeriod.Seconds()))
}

func (a *allowance) take() bool {
	if *a < 1 {
		return false
	}
	*a--
	return true
}

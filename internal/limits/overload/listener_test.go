package overload

import (
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// caller is a connection whose client sends its input at once, and stays for some time.
type caller struct {
	net.Conn
	host  netip.Addr
	input string
	stays time.Duration
	sent  time.Time
	// resets is set if it disconnects with a reset.
	resets bool

	opened, closed bool
	waited         time.Duration
}

type pendingCaller struct{ *caller }

func (c pendingCaller) Peek(buffer []byte) []byte { return buffer[:copy(buffer, c.input)] }
func (c pendingCaller) Open() (net.Conn, error)   { return c.caller, nil }
func (c pendingCaller) Close()                    { c.closed = true }
func (c pendingCaller) Host() netip.Addr          { return c.host }

func (c pendingCaller) State() socket.State {
	if waited := time.Since(c.sent); waited < c.stays {
		return socket.State{Waited: waited}
	}
	if c.resets {
		return socket.State{Waited: time.Since(c.sent), HungUp: true, Aborted: true}
	}
	return socket.State{Waited: time.Since(c.sent), HungUp: true, Stayed: c.stays}
}

// port is the kernel's side of a listener.
type port struct {
	net.Listener
	backlog chan *caller
	closed  chan struct{}
	limit   int
	// offered is the input of the callers from offer.
	offered string
	// resets applies to new callers.
	resets bool
}

func (p *port) Backlog() int     { return len(p.backlog) }
func (p *port) SetBacklog(n int) { p.limit = n }

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.backlog:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *port) AcceptPending(limit int) (accepted []socket.Pending, err error) {
	select {
	case <-p.closed:
		return nil, net.ErrClosed
	default:
	}
	for range min(limit, len(p.backlog)) {
		accepted = append(accepted, pendingCaller{<-p.backlog})
	}
	return accepted, nil
}

func (p *port) dial(input string, stays time.Duration) *caller {
	return p.dialFrom("192.0.2.1", input, stays)
}

func (p *port) dialFrom(host, input string, stays time.Duration) *caller {
	c := &caller{host: netip.MustParseAddr(host), input: input, stays: stays, sent: time.Now(), resets: p.resets}
	p.backlog <- c
	return c
}

func (p *port) offer(rate, seconds int, stays time.Duration) (callers []*caller) {
	for range rate * seconds {
		callers = append(callers, p.dial(p.offered, stays))
		time.Sleep(time.Second / time.Duration(rate))
	}
	return callers
}

const testQueue = 3000

// cpuShares says how much of its only CPU a node uses, and how much other processes do.
type cpuShares struct{ own, others float64 }

// listen runs a scenario against a congested node, and then closes the listener.
func listen(t *testing.T, cpu cpuShares, scenario func(*port, *Gate)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const cost = time.Second / capacity
		began, freeAt := time.Now(), time.Now()
		gate := New(1, nil)
		p := &port{backlog: make(chan *caller, 1<<14), closed: make(chan struct{}), offered: "SET k v"}
		l := &pacedListener{
			kernelListener: p, queue: pendingQueue{gate: gate, capacity: testQueue},
			congested: func() bool { return true },
			vacancies: func() int { return 20 - int(max(0, time.Until(freeAt))/cost) },
			cpu: cpuMeter{
				readTime: func() time.Duration { return time.Duration(cpu.own * float64(time.Since(began))) },
				readSpare: func() (time.Duration, bool) {
					return time.Duration((1 - cpu.own - cpu.others) * float64(time.Since(began))), true
				},
				readLimit: func() float64 { return 1 },
			},
		}
		var server sync.WaitGroup
		server.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				c := conn.(*caller)
				c.opened = true
				c.waited = time.Since(c.sent)
				freeAt = time.Now().Add(max(0, time.Until(freeAt)) + cost)
			}
		})
		p.offer(10, 1, forever)
		scenario(p, gate)
		close(p.closed)
		server.Wait()
		if n := gate.Stats().Waiting; n != 0 {
			t.Errorf("%d connections are pending after Close", n)
		}
	})
}

func TestReconnectStorm(t *testing.T) {
	const timeout = 3 * time.Second
	var storm, after, probes, kept []*caller
	var during Stats
	var kernel *port
	listen(t, cpuShares{own: 1}, func(p *port, g *Gate) {
		kernel = p
		storm = p.offer(3*capacity, 4, timeout)
		probes = []*caller{p.dial("GET /readyz HTTP/1.1", timeout), p.dial("*1\r\n$4\r\nPING\r\n", timeout)}
		kept = []*caller{p.dial("SET k v", 0), p.dial("CLIENT REPLY OFF\r\nSET k v", time.Second), p.dial("SET k v", forever), p.dial("", forever)}
		for range 100 { // These are newer.
			p.dial("SET k v", timeout)
		}
		storm = append(storm, p.offer(3*capacity, 6, timeout)...)
		during = g.Stats()
		p.offer(capacity/2, 4, timeout)
		after = p.offer(capacity/2, 1, timeout)
	})
	var inTime, late int
	for _, c := range storm {
		switch {
		case c.opened == c.closed:
			t.Fatalf("not either opened or closed: %+v", c)
		case c.opened && c.waited < timeout:
			inTime++
		case c.opened:
			late++
		}
	}
	if inTime < 9*capacity || late > capacity/2 {
		t.Errorf("%d connections were opened in time, and %d too late", inTime, late)
	}
	if !during.Overloaded || during.Abandoned == 0 {
		t.Errorf("during the storm: %+v", during)
	}
	expectOpened(t, probes, 2*paceStep)
	expectOpened(t, kept, maxPending+2*paceStep)
	expectOpened(t, after, 0)
	if kernel.limit != math.MaxInt32 {
		t.Errorf("the backlog is still limited to %d", kernel.limit)
	}
}

func TestConnectionsThatTimedOutAreClosedUnread(t *testing.T) {
	t.Parallel()
	for _, timeout := range clientTimeouts {
		t.Run(timeout.String(), func(t *testing.T) {
			var callers []*caller
			listen(t, cpuShares{own: 1}, func(p *port, _ *Gate) {
				p.offer(3*capacity, 4, timeout)
				for _, own := range clientTimeouts {
					callers = append(callers, p.dialFrom("192.0.2.2", "SET k v", own))
				}
				callers = append(callers, p.offer(3*capacity, 1, timeout)...)
				p.resets = true
				callers = append(callers, p.offer(3*capacity, 1, timeout)...)
				time.Sleep(maxPending)
			})
			for _, c := range callers {
				if c.opened && c.waited > c.stays {
					t.Fatalf("a connection with a timeout of %v was opened after %v", c.stays, c.waited)
				}
			}
			early := slices.DeleteFunc(callers, func(c *caller) bool { return !c.opened || c.waited > c.stays/2 })
			if len(early) < 2*capacity*8/10 {
				t.Errorf("only %d connections were opened with time left for their requests", len(early))
			}
		})
	}
}

func expectOpened(t *testing.T, callers []*caller, within time.Duration) {
	t.Helper()
	if i := slices.IndexFunc(callers, func(c *caller) bool { return !c.opened || c.waited > within }); i >= 0 {
		t.Errorf("connection %d was not opened within %v: %+v", i, within, callers[i])
	}
}

func TestStandingQueueOfConnectionsStaysInOrder(t *testing.T) {
	var callers []*caller
	listen(t, cpuShares{own: 1}, func(p *port, g *Gate) {
		p.offer(3*capacity, 1, forever)
		p.offer(capacity, 6, forever)
		if !g.Stats().DelaysConnections {
			t.Error("the queue is not reported")
		}
		callers = append(callers, p.dial("SET k v", time.Second))
		callers = append(callers, p.offer(capacity, 6, forever)...)
		time.Sleep(maxPending)
	})
	expectOpened(t, callers, 2500*time.Millisecond)
}

func TestConnectionsWaitOnlyIfTheNodeLacksCPUTime(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		cpu   cpuShares
		waits bool
	}{
		"spare CPU":                   {cpu: cpuShares{own: 0.3}},
		"spare CPU beside others":     {cpu: cpuShares{own: 0.2, others: 0.5}},
		"idle on a busy machine":      {cpu: cpuShares{own: 0.03, others: 0.97}},
		"three nodes and the clients": {cpu: cpuShares{own: 0.2, others: 0.78}, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			var callers []*caller
			listen(t, test.cpu, func(p *port, _ *Gate) { callers = p.offer(3*capacity, 2, forever) })
			if waited := slices.ContainsFunc(callers, func(c *caller) bool { return !c.opened || c.waited > 0 }); waited != test.waits {
				t.Errorf("connections waited: %t, want %t", waited, test.waits)
			}
		})
	}
}

func TestPendingConnectionsAreBoundedAndClosed(t *testing.T) {
	var callers []*caller
	var pending int
	listen(t, cpuShares{own: 1}, func(p *port, g *Gate) {
		callers = p.offer(testQueue, 2, forever)
		pending = g.Stats().Waiting
	})
	if pending < testQueue/2 || pending > testQueue {
		t.Errorf("%d connections were pending", pending)
	}
	if slices.ContainsFunc(callers[:testQueue], func(c *caller) bool { return c.opened == c.closed }) {
		t.Error("a connection was not either opened or closed")
	}
}

const hello, otherHello = "\x16\x03\x01\x05\x00", "\x16\x03\x01\x02\x00"

func TestHealthChecksWithTLSSkipTheQueue(t *testing.T) {
	const timeout = 3 * time.Second
	var checks []*caller
	listen(t, cpuShares{own: 1}, func(p *port, _ *Gate) {
		p.offered = hello
		for range 8 {
			checks = append(checks, p.dial(otherHello, timeout), p.dialFrom("192.0.2.2", hello, timeout))
			p.offer(3*capacity, 1, timeout)
		}
	})
	expectOpened(t, checks, 2*paceStep)
}

func TestQueueExplainsADelayButAPauseDoesNot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := New(1, nil)
		client := socket.State{Waited: 2 * time.Second, HungUp: true, Stayed: time.Second}
		expect := func(when string, want bool) {
			if g.ExplainsDelay(client) != want {
				t.Errorf("%s: want %t", when, want)
			}
		}
		expect("without a queue", false)
		for range 100 {
			g.noteQueueing(time.Now())
			time.Sleep(paceStep)
		}
		expect("with a queue", true)
		time.Sleep(pauseThreshold)
		expect("after a pause", false)
		g.noteQueueing(time.Now())
		expect("once the listener has resumed", false)
	})
}

func TestWritesOfAQuietHostStayInOrder(t *testing.T) {
	var writes []*caller
	listen(t, cpuShares{own: 1}, func(p *port, _ *Gate) {
		p.offer(3*capacity, 1, forever)
		p.offer(capacity, 6, forever)
		for range 5 {
			for range 6 {
				writes = append(writes, p.dialFrom("192.0.2.2", "SET k v", 0))
			}
			p.offer(capacity, 1, forever)
		}
		time.Sleep(maxPending)
	})
	expectOpened(t, writes, maxPending)
	if !slices.IsSortedFunc(writes, func(a, b *caller) int { return a.sent.Add(a.waited).Compare(b.sent.Add(b.waited)) }) {
		t.Error("a write has overtaken an earlier one")
	}
}

package top

import (
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/forwarded"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

const (
	// slowCall is the duration from which a request counts as a slow command, and loggedCall that from which
	// it also appears in the node's log.
	slowCall, loggedCall = 10 * time.Millisecond, time.Second
)

// Request describes what a client has asked for. The monitor copies what it keeps.
type Request struct {
	Method string   // of an HTTP request
	Name   string   // of the command or the route
	Args   [][]byte // of a command, including its name
	Secret bool     // the arguments may contain a token
	Script string   // the SHA-1 of its first script
	DB     namespace.ID
	Key    []byte // the first one

	Conn       net.Conn // nil for the embedded client
	ClientName string
	Header     http.Header // of an HTTP request, for the log
}

// kind identifies a command or script.
type kind struct{ method, name, script string }

func (r *Request) kind() kind { return kind{r.Method, r.Name, r.Script} }

func (k kind) command() string {
	if k.method != "" {
		return k.method + " " + k.name
	}
	return strings.ToUpper(strings.ReplaceAll(k.name, "|", " "))
}

func (k kind) label() string { return label(k.command(), k.script) }

// labelled sums weights by label.
func labelled(sums map[kind]int64) map[string]int64 {
	byLabel := map[string]int64{}
	for k, weight := range sums {
		byLabel[k.label()] += weight
	}
	return byLabel
}

// label names the command without revealing any data.
func label(command, script string) string {
	if script == "" {
		return command
	}
	return "script " + script
}

func (m *Monitor) caller(r *Request) client.Caller {
	c := client.Caller{Node: m.name, ClientName: abbreviate([]byte(r.ClientName))}
	if r.Conn != nil {
		c.Client = r.Conn.RemoteAddr().String()
	}
	return c
}

// callName identifies the slow calls that are summed up. It includes the key, so that they can be filtered by prefix.
type callName struct {
	kind
	keyName
}

type calls struct {
	count   int
	longest time.Duration
	caller  client.Caller // of the longest
	times   work.Times
}

// Cost is what a request has taken.
type Cost struct {
	Took time.Duration
	// Times may cover only a part of it. The rest counts as waiting for replicas if Called is set, and otherwise as running.
	work.Times
	Called     bool
	AtExecutor time.Duration // the part of Running
}

// phases returns times that add up to the request's duration.
func (c *Cost) phases() work.Times {
	t := c.Times
	switch rest := c.Took - t.Total(); {
	case rest < 0: // its operations ran concurrently
		scale := func(d time.Duration) time.Duration {
			return time.Duration(float64(d) / float64(c.Total()) * float64(c.Took))
		}
		t = work.Times{Memory: scale(t.Memory), Executor: scale(t.Executor), Running: scale(t.Running), Replicas: scale(t.Replicas)}
	case c.Called:
		t.Replicas += rest
	default:
		t.Running += rest
	}
	return t
}

// Record accounts for a request that has ended.
func (m *Monitor) Record(r *Request, c *Cost) {
	if m.SlowLog.wants(c.Took) {
		m.SlowLog.add(r, m.caller(r), c)
	}
	if c.Took < slowCall && c.AtExecutor == 0 {
		return
	}
	what := r.kind()
	if c.Took >= loggedCall && m.logged.Allow(what.label()) {
		t := c.phases()
		fields := []any{"command", what.label(), "client", m.caller(r).Client, "took", c.Took,
			"memory_wait", t.Memory, "executor_wait", t.Executor, "running", t.Running, "replica_wait", t.Replicas}
		m.logger.Info("slow request", append(fields, forwarded.LogFields(r.Header)...)...)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.AtExecutor > 0 {
		m.current.executor.add(what, 0, int64(c.AtExecutor))
	}
	if c.Took < slowCall {
		return
	}
	if c.Memory >= slowCall {
		m.current.memory.add(what, 0, int64(c.Memory))
	}
	name := callName{what, keyName{r.DB, string(r.Key)}}
	t := c.phases()
	// Many requests wait behind one that runs for long, and must not displace it.
	sum := m.current.slow.add(name, len(r.Key), int64(c.Took+100*t.Running))
	sum.count++
	sum.times.Add(t)
	if c.Took > sum.longest {
		sum.longest = c.Took
		sum.caller = m.caller(r)
	}
}

// Flight is a request that may take long or block. The monitor can see it between Depart and Arrive.
type Flight struct {
	// Blocked is set once it waits for a key.
	Blocked atomic.Bool

	request    Request
	since      time.Time
	prev, next *Flight
}

type flights struct {
	mu    sync.Mutex // guards the list
	first *Flight
}

// Depart starts a flight. The request's key must not change until Arrive.
func (m *Monitor) Depart(f *Flight, r *Request) {
	f.Blocked.Store(false)
	f.request = *r
	f.since = time.Now()
	m.flights.mu.Lock()
	defer m.flights.mu.Unlock()
	f.next = m.flights.first
	if f.next != nil {
		f.next.prev = f
	}
	m.flights.first = f
}

// Arrive ends a flight.
func (m *Monitor) Arrive(f *Flight) {
	m.flights.mu.Lock()
	defer m.flights.mu.Unlock()
	if f.prev != nil {
		f.prev.next = f.next
	} else {
		m.flights.first = f.next
	}
	if f.next != nil {
		f.next.prev = f.prev
	}
	f.request = Request{}
	f.prev = nil
	f.next = nil
}

// eachFlight calls visit for the flights, the oldest first. visit must be quick, and copy what it keeps.
func (m *Monitor) eachFlight(visit func(r *Request, age time.Duration, blocked bool)) {
	m.flights.mu.Lock()
	defer m.flights.mu.Unlock()
	now := time.Now()
	f := m.flights.first
	for f != nil && f.next != nil {
		f = f.next
	}
	for ; f != nil; f = f.prev {
		visit(&f.request, now.Sub(f.since), f.Blocked.Load())
	}
}

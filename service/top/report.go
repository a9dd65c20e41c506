package top

import (
	"bytes"
	"context"
	"maps"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/node/health"
)

// query asks one node for its report. It and the report are part of the peer protocol.
type query struct {
	Limit   int
	SlowLog bool   `json:",omitempty"` // instead of the load
	Prefix  []byte `json:",omitempty"`
	NoKeys  bool   `json:",omitempty"` // the client may not read any; for SlowLog, not all
}

// sees reports whether the client may know about a request with this first key.
func (q *query) sees(key string) bool { return !q.NoKeys && strings.HasPrefix(key, string(q.Prefix)) }

type report struct {
	Node    client.NodeLoad
	Load    *health.Load           `json:",omitempty"`
	Verdict *slowness.Verdict      `json:",omitempty"`
	Hot     []client.HotKey        `json:",omitempty"`
	Large   []client.LargeKey      `json:",omitempty"`
	Slow    []client.SlowCommand   `json:",omitempty"`
	Blocked []client.BlockedClient `json:",omitempty"`
	Holders []holder               `json:",omitempty"`
	Entries []client.SlowEntry     `json:",omitempty"`
}

func (m *Monitor) report(ctx context.Context, q *query) *report {
	r := &report{Node: client.NodeLoad{Name: m.name}}
	if q.SlowLog {
		for _, e := range m.SlowLog.Newest(q.Limit, !q.NoKeys) {
			r.Entries = append(r.Entries, e.document())
		}
		return r
	}
	r.Load = m.Load()
	r.Holders = m.checkMemory()
	m.addSummaries(r, q)
	m.addFlights(r, q)
	r.Slow = slowest(r.Slow, 2*q.Limit)
	n := &r.Node
	n.MemoryBytes = process.ResidentBytes()
	n.ExecutorBusy = r.Load.ExecutorBusy
	if m.Clients != nil {
		n.Clients = m.Clients()
	}
	if m.WriteLatency != nil {
		n.StoreWriteMillis = millis(m.WriteLatency())
	}
	if m.Slowness != nil {
		r.Verdict = m.Slowness()
	}
	if m.Largest != nil && !q.NoKeys {
		r.Large, n.Scanned = m.Largest(ctx, q.Prefix, q.Limit)
	}
	return r
}

// window returns the first reading of the summaries, and the seconds since. The caller holds mu.
func (m *Monitor) window(now *reading) (first reading, seconds float64) {
	return m.readings[0], max(1, now.at.Sub(m.readings[0].at).Seconds())
}

func (m *Monitor) addSummaries(r *report, q *query) {
	now := m.read()
	m.mu.Lock()
	defer m.mu.Unlock()
	first, seconds := m.window(&now)
	n := &r.Node
	n.OpsPerSecond = float64(m.current.ops+m.previous.ops) / seconds
	n.CPU = (now.cpu - first.cpu).Seconds() / seconds
	n.Executor = now.transactions.Executor
	n.MemoryWaiters = now.memoryWaiters
	ops := weights(m.previous.keys, m.current.keys)
	maps.DeleteFunc(ops, func(k keyName, _ int64) bool { return !q.sees(k.key) })
	// A key may be hot in the cluster without leading on any node.
	for _, k := range heaviest(ops, 4*q.Limit) {
		r.Hot = append(r.Hot, client.HotKey{KeyName: k.document(), OpsPerSecond: float64(ops[k]) / seconds})
	}
	for _, p := range []*period{&m.previous, &m.current} {
		for name, it := range p.slow.items {
			if c := &it.value; q.sees(name.key) {
				r.Slow = append(r.Slow, client.SlowCommand{
					Command: name.command(), Script: name.script, KeyName: name.document(), Caller: c.caller,
					Calls: c.count, MaxMillis: millis(c.longest), Phases: phasesOf(c.times),
				})
			}
		}
	}
}

func (m *Monitor) addFlights(r *report, q *query) {
	const longFlight, maxFlights = 100 * time.Millisecond, 1000
	flying := 0
	m.eachFlight(func(req *Request, age time.Duration, blocked bool) {
		if blocked {
			r.Node.Blocked++
		}
		if q.NoKeys || !bytes.HasPrefix(req.Key, q.Prefix) {
			return
		}
		switch {
		case blocked && len(r.Blocked) < q.Limit:
			r.Blocked = append(r.Blocked, client.BlockedClient{
				Command: req.kind().command(), KeyName: keyName{req.DB, string(req.Key)}.document(), Caller: m.caller(req), Seconds: age.Seconds(),
			})
		case !blocked && age >= longFlight && flying < maxFlights:
			flying++
			r.Slow = append(r.Slow, client.SlowCommand{
				Command: req.kind().command(), Script: req.Script, KeyName: keyName{req.DB, string(req.Key)}.document(), Caller: m.caller(req),
				Calls: 1, InFlight: 1, MaxMillis: millis(age),
			})
		}
	})
}

// Load returns what this node contributes to the warnings of status. It names no keys.
func (m *Monitor) Load() *health.Load {
	const named = 5
	now := m.read()
	m.mu.Lock()
	first, seconds := m.window(&now)
	executor := labelled(weights(m.previous.executor, m.current.executor))
	memory := labelled(weights(m.previous.memory, m.current.memory))
	waiters := 0
	for _, r := range m.readings[1:] {
		waiters += r.memoryWaiters
	}
	m.mu.Unlock()
	// A short burst on a node that has just started is not sustained load.
	seconds = max(seconds, periodSeconds)
	load := &health.Load{ExecutorCommands: map[string]float64{}, MemoryCommands: map[string]float64{}, MemoryWaiters: float64(waiters) / seconds}
	if t := &now.transactions; t.Executor {
		before := &first.transactions
		load.Executor = true
		load.ExecutorBusy = min(1, (t.Busy-before.Busy).Seconds()/seconds)
		load.ExecutorWait = (t.Waited - before.Waited) / time.Duration(max(1, t.Requests-before.Requests))
		load.ExecutorRunning = (t.Running - before.Running).Seconds() / seconds
		load.LongRunning = (t.LongRunning - before.LongRunning).Seconds() / seconds
	}
	flying := map[string]int64{}
	m.eachFlight(func(r *Request, age time.Duration, blocked bool) {
		if !blocked && age >= loggedCall {
			flying[r.kind().label()] += int64(age)
		}
	})
	load.Overload = m.Overload()
	load.Unfinished = heaviest(flying, named)
	for _, command := range heaviest(executor, named) {
		load.ExecutorCommands[command] = time.Duration(executor[command]).Seconds() / seconds
	}
	for _, command := range heaviest(memory, named) {
		load.MemoryCommands[command] = time.Duration(memory[command]).Seconds() / seconds
	}
	return load
}

func (k keyName) document() client.KeyName {
	if utf8.ValidString(k.key) {
		return client.KeyName{DB: int(k.db), Key: k.key}
	}
	return client.KeyName{DB: int(k.db), KeyB64: []byte(k.key)}
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func phasesOf(t work.Times) client.Phases {
	return client.Phases{Memory: millis(t.Memory), Executor: millis(t.Executor), Running: millis(t.Running), Replicas: millis(t.Replicas)}
}

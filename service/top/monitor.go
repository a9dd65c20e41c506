// Package top finds out why a cluster is slow. Each node's Monitor keeps bounded summaries of the last
// five to ten seconds of its own clients' requests. A query merges those of all nodes.
//
//   - request.go records requests, slowlog.go keeps the slow ones, and tally.go bounds the summaries.
//   - memory.go names the holders of memory that requests lack, and overload.go decides whether the node is overloaded.
//   - report.go describes one node, cluster.go merges the nodes, and findings.go draws conclusions.
//   - largekeys.go finds the largest keys in the node's own store.
package top

import (
	"context"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/txn"
)

const (
	// The summaries cover the current period and the one before.
	periodSeconds = 5
	// samplesPerSecond is about how many keys are sampled. Below that rate, all are.
	samplesPerSecond = 1000
)

// Sources are what a Monitor asks about its node. Any of them may be nil.
type Sources struct {
	Transactions  func() txn.Stats
	Admission     func() overload.Stats
	MemoryWaiters func() int // for the work pool
	Clients       func() int
	WriteLatency  func() time.Duration
	Slowness      func() *slowness.Verdict
	Largest       func(ctx context.Context, prefix []byte, limit int) (keys []client.LargeKey, scanned float64)
	// Length returns the number of elements of a key for which Largest has none, or 0 if that is unknown.
	Length func(ctx context.Context, key client.LargeKey) int64
	// Members returns the names of all members, including those that are down.
	Members func() []string
}

// Monitor observes one node. It is safe for concurrent use once its Sources are set.
type Monitor struct {
	Sources
	SlowLog SlowLog
	// MemoryWaits counts the requests that wait for their front end's memory.
	MemoryWaits atomic.Int64
	// TurnedAway counts the requests that a front end has refused before the gate, because too many were in flight.
	TurnedAway atomic.Uint64

	name      string
	peers     peers // It is nil without Attach.
	logger    hclog.Logger
	logged    logthrottle.Throttle
	flights   flights
	shortages shortages
	asking    chan struct{} // a semaphore
	stride    atomic.Uint32 // one in this many keys is sampled; a power of two

	loggedOverload logthrottle.Throttle // Slow requests could use up logged.

	mu                sync.Mutex // guards what follows
	current, previous period
	samples, sampled  int       // in this second: how many, and the operations that they stand for
	readings          []reading // one per second of both periods, oldest first
}

// period summarizes the requests that have ended in a few seconds.
type period struct {
	ops      int
	keys     tally[keyName, struct{}] // weighted by operations
	slow     tally[callName, calls]   // by duration
	executor tally[kind, struct{}]    // commands, by running time at the executor
	memory   tally[kind, struct{}]    // commands, by time waiting for memory
}

type keyName struct {
	db  namespace.ID
	key string
}

// reading holds the node's counters at one time.
type reading struct {
	at            time.Time
	cpu           time.Duration
	transactions  txn.Stats
	memoryWaiters int
	gate          overload.Stats
	turnedAway    uint64
}

// New returns the monitor of the node with this name.
func New(name string, logger hclog.Logger) *Monitor {
	m := &Monitor{name: name, logger: logger, asking: make(chan struct{}, maxAsking)}
	m.stride.Store(1)
	m.SlowLog.Micros.Store(defaultSlowMicros)
	m.SlowLog.MaxLen.Store(defaultSlowLen)
	m.readings = []reading{m.read()}
	return m
}

// Run ages the summaries until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for seconds := 1; ; seconds++ {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		m.checkMemory()
		now := m.read()
		m.mu.Lock()
		m.stride.Store(1 << bits.Len(uint(m.sampled/samplesPerSecond/2)))
		m.samples = 0
		m.sampled = 0
		m.readings = append(m.readings, now)
		if seconds%periodSeconds == 0 {
			m.previous = m.current
			m.current = period{}
			m.readings = m.readings[len(m.readings)-periodSeconds-1:]
		}
		m.mu.Unlock()
		m.logOverload()
	}
}

func (m *Monitor) read() reading {
	user, system, _ := process.CPUTime()
	r := reading{at: time.Now(), cpu: time.Duration(user + system), memoryWaiters: int(m.MemoryWaits.Load())}
	r.turnedAway = m.TurnedAway.Load()
	if m.Admission != nil {
		r.gate = m.Admission()
	}
	if m.Transactions != nil {
		r.transactions = m.Transactions()
	}
	if m.MemoryWaiters != nil {
		r.memoryWaiters += m.MemoryWaiters()
	}
	return r
}

// Stride says which of some operations to pass to Sample: the one at first, and every step-th after it.
func (m *Monitor) Stride() (first, step int) {
	stride := m.stride.Load()
	return int(rand.Uint32() & (stride - 1)), int(stride)
}

// Sample counts an operation that stands for step operations.
func (m *Monitor) Sample(db namespace.ID, key []byte, step int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current.ops += step
	m.current.keys.add(keyName{db, string(key)}, len(key), int64(step))
	m.samples++
	m.sampled += step
	if m.samples%(2*samplesPerSecond) == 0 { // a burst
		m.stride.Store(min(4*m.stride.Load(), 1<<20))
	}
}

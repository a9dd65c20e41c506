package monitor

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
)

// sampleEvery is how often the progress of background tasks is sampled.
const sampleEvery = 5 * time.Second

// stallTimer measures how long a task has stayed at the same position.
type stallTimer[Position comparable] struct {
	position Position
	since    time.Time // zero while the task has nothing to do
}

// sample records the task's position, and returns how long that has been unchanged.
func (t *stallTimer[Position]) sample(active bool, position Position) time.Duration {
	if !active {
		t.since = time.Time{}
		return 0
	}
	if t.since.IsZero() || position != t.position {
		t.position = position
		t.since = time.Now()
	}
	return time.Since(t.since)
}

// topologyPosition changes whenever a rebalance advances, or something that it may wait for changes.
type topologyPosition struct {
	newest, read, oldest uint64 // ring versions
	waitingFor, peersUp  int
	coming, moved, pages int64
	backfilled           time.Time
}

// stallTimers holds the timers of a node's background tasks.
type stallTimers struct {
	mu                 sync.Mutex // guards the timers
	startup, rebalance stallTimer[topologyPosition]
	repair             repairTimer
}

// Run samples the progress of background tasks until ctx is cancelled, so that the first status
// request after a long stall reports it.
func (m *Monitor) Run(ctx context.Context) error {
	for sleep.For(ctx, sampleEvery) {
		m.stalls()
		m.sampleDisruption()
	}
	return nil
}

// stalls returns how long this node's background tasks have made no progress.
func (m *Monitor) stalls() *health.Stalls {
	at := topologyPosition{peersUp: len(m.Self.Peers.Clients())}
	_, at.coming, at.moved = m.Upkeep.Transfer()
	at.pages = m.Upkeep.Copying().Rebalance.Pages
	s := m.Self.Keeper.State()
	if s != nil {
		at.newest = s.Version()
		at.read = s.Read.Version()
		at.oldest = s.Oldest()
	}
	if s != nil && s.Backfilling() {
		at.backfilled = m.Upkeep.LastRefill()
	}
	rebalancing := s != nil && !s.Settled()
	if rebalancing {
		at.waitingFor = len(m.Self.Keeper.Waiting(m.Self.Pool.View()))
	}
	starting := m.Self.Idle() != nil
	repairing := m.Upkeep.Unchecked() || m.Replica.Lacks.HasSpaceAgain()
	repairs, _ := m.Upkeep.Repairs()

	out := &health.Stalls{}
	if stall, ok := m.Upkeep.HintStall(); ok {
		out.Hints = time.Since(stall.Since)
		out.HintTarget = stall.Member
		if stall.Err != nil {
			out.HintError = taskreport.Redact(stall.Err.Error())
		}
	}
	m.timers.mu.Lock()
	defer m.timers.mu.Unlock()
	out.Startup = m.timers.startup.sample(starting, at)
	out.Rebalance = m.timers.rebalance.sample(rebalancing, at)
	out.Repair = m.timers.repair.sample(repairing, at, &repairs)
	return out
}

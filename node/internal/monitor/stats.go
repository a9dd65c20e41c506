// Package monitor collects what nodes report about themselves (this file), notices background tasks
// that fail (tasks.go) or make no progress (stalls.go), and decides whether the local node is ready (ready.go).
//
// A [LinkChecker] finds out whether the local node can reach the others.
package monitor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/internal/copying"
	"github.com/thunderdb/thunderdb/node/internal/maintenance"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/internal/space"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

const statsQuestion peer.Question[struct{}, health.Stats] = "stats"

const (
	statsTimeout = time.Second
	// statsAge is how long reports are cached. Status guarantees that they are at most 2 s old.
	statsAge = time.Second
)

// Monitor observes a node. It is safe for concurrent use.
type Monitor struct {
	Self    *member.Self
	Boot    uint64 // as in gossip
	Store   kv.Store
	Stall   *replica.StallDetector
	Replica *replica.Replica
	Clock   *clock.Clock
	Upkeep  *maintenance.Maintenance
	Space   *space.Tracker
	// Annotate adds what only other components know to this node's report.
	Annotate func(*health.Stats)
	// AwaitedData returns an error until the cluster's initial data is loaded.
	AwaitedData func() error
	// HasInitialData returns health.Stats.InitialData.
	HasInitialData func() bool

	Requests    atomic.Int64 // client operations, without bulk loads and listings
	ReadRepairs atomic.Int64
	nanos       atomic.Int64             // the total latency of Requests
	stored      atomic.Pointer[kv.Stats] // the store's last answer
	wasReady    atomic.Bool
	timers      stallTimers
	tasks       taskState

	rounds  singleflight.Group // Concurrent calls of All share a round.
	asked   time.Time          // Only a round uses asked, askedIn and byNode.
	askedIn situation
	byNode  map[string]health.Stats

	mu       sync.Mutex      // guards progress
	progress health.Progress // the last that was reported
}

// CountRequests records n client operations that began together and have just finished.
func (m *Monitor) CountRequests(n int, began time.Time) {
	m.Requests.Add(int64(n))
	m.nanos.Add(int64(n) * int64(time.Since(began)))
}

// Repaired returns how many entries this node has repaired, on any replica.
func (m *Monitor) Repaired() int64 {
	repairs, _ := m.Upkeep.Repairs()
	return m.ReadRepairs.Load() + int64(repairs.Entries)
}

// StoreStats implements node.Node.Stats.
func (m *Monitor) StoreStats() kv.Stats {
	c, ok := m.Store.(kv.Counter)
	if ok && m.Stall.Stalled() == nil {
		held := c.Stats(m.Clock.Now())
		internal := min(m.Replica.InternalEntries(), held.Keys)
		held.Keys -= internal
		held.Entries -= internal
		m.stored.Store(&held)
	}
	if last := m.stored.Load(); last != nil {
		return *last
	}
	return kv.Stats{}
}

// Room implements node.Node.Room.
func (m *Monitor) Room() (free, total int64) {
	if store, ok := m.Store.(kv.Bounded); ok && m.Stall.Stalled() == nil {
		return store.Room()
	}
	return 0, 0
}

// Own returns this node's report.
func (m *Monitor) Own() health.Stats {
	held := m.StoreStats()
	out := health.Stats{Keys: held.Keys, Bytes: held.Bytes, Hints: m.Upkeep.Hints()}
	out.Requests = m.Requests.Load()
	out.Micros = m.nanos.Load() / 1000
	out.Repaired = m.Repaired()
	out.StoreBytes = held.Resident
	out.Tombstones = max(0, held.Entries-held.Keys)
	if free, total := m.Room(); total > 0 {
		out.StoreLimit = min(held.Resident+free, total)
		out.StoreFree = free
		out.StoreSize = total
	}
	out.To, out.Coming, out.Moved = m.Upkeep.Transfer()
	out.Copying = m.Upkeep.Copying()
	if err := m.Self.Keeper.Hindrance(); err != nil {
		out.Hindrance = taskreport.Redact(err.Error())
	}
	if err := m.Stall.Stalled(); err != nil {
		out.Trouble = err.Error()
	}
	if err := m.Self.Idle(); err != nil {
		out.Waits = err.Error()
	}
	out.Stopping = m.Self.Stopping.Load()
	out.Future = m.Clock.Future()
	out.Slow = m.Self.Peers.Slowness()
	out.Stalls = m.stalls()
	if former := formerMembers(m.Self.Keeper.State()); len(former) > 0 {
		out.Former = &former
	}
	out.Tasks = m.failingTasks()
	m.Annotate(&out)
	if out.Damage != nil {
		out.Damage.Hindrance = taskreport.Redact(out.Damage.Hindrance)
	}
	out.Unchecked = m.Upkeep.Unchecked()
	if repairs, ok := m.Upkeep.Repairs(); ok {
		out.Repair = repairs.Progress
	}
	m.describeSpace(&out)
	return out
}

// formerMembers returns the removed stores that no rebalance waits for. s may be nil.
func formerMembers(s *topology.State) (storages []uint64) {
	if s == nil {
		return nil
	}
	for _, removed := range s.Ring.Record().Removed {
		if removed.Forgotten || s.Member(removed.Storage) == nil {
			storages = append(storages, removed.Storage)
		}
	}
	return storages
}

// describeSpace adds whether the store is full and has missed writes. It gives the store's current state as
// the reason, because that of the last refusal may be outdated.
func (m *Monitor) describeSpace(out *health.Stats) {
	var full error
	if m.Stall.Stalled() == nil {
		full = m.Space.Full()
	}
	out.Full = full != nil
	out.OmittedKeyIndex = derived.OmittedKeyIndex(m.Store)
	hindrance := m.Self.Keeper.Hindrance()
	hinderedByOwnStore := full != nil && errors.Is(hindrance, kv.ErrFull)
	out.TransferFull = errors.Is(hindrance, sizing.ErrKeptForClients) || hinderedByOwnStore
	unwritable := m.Clock.Full()
	out.Unwritable = unwritable != nil
	lacking := cmp.Or(unwritable, m.Lacking())
	if lacking == nil {
		return
	}
	if full == nil && m.Replica.Lacks.HasSpaceAgain() {
		out.CatchingUp = true
		out.Lacks = "it has space again and is catching up"
	} else {
		out.Lacks = cmp.Or(full, lacking).Error()
	}
}

// Register makes a server answer with Own, and with the sizes of the partitions.
func (m *Monitor) Register(answers peer.Answers) {
	statsQuestion.Register(answers, func(context.Context, struct{}) (health.Stats, error) { return m.Own(), nil })
	copying.SizesQuestion.Register(answers, m.answerSizes)
}

// All returns the reports of the nodes that answer in time, by name. The caller must not modify them.
func (m *Monitor) All(ctx context.Context) map[string]health.Stats {
	all, _, _ := m.rounds.Do("", func() (any, error) { return m.askAll(ctx), nil })
	return all.(map[string]health.Stats)
}

func (m *Monitor) askAll(ctx context.Context) map[string]health.Stats {
	current := m.situation()
	if m.byNode != nil && time.Since(m.asked) < statsAge && current.equal(m.askedIn) {
		return m.byNode
	}
	// The result is cached for other callers, so this one cannot cancel it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timelimit.Of(statsTimeout))
	defer cancel()
	own := make(chan health.Stats, 1) // the store may be a server that does not respond
	go func() { own <- m.Own() }()
	clocks := make(chan map[string]*health.ClockOffset, 1)
	go func() { clocks <- m.measureClocks(ctx) }()
	all, _, _ := member.AskAll(ctx, m.Self, statsQuestion, struct{}{})
	select {
	case all[m.Self.Name] = <-own:
	case <-ctx.Done():
		if len(own) > 0 { // a silent peer has used up the time
			all[m.Self.Name] = <-own
		}
	}
	for name, offset := range <-clocks {
		if st, answered := all[name]; answered {
			st.Clock = offset
			all[name] = st
		}
	}
	m.asked = time.Now()
	m.askedIn = current
	m.byNode = all
	return all
}

// situation is what cached reports depend on. Outdated ones would show a node that has just come up as
// silent, one that has left as down, and one that has just joined as not serving.
type situation struct {
	running []uint64 // It holds the boots of the nodes that are not down.
	ring    uint64
	serves  bool
	hasData bool // The cluster has initial data.
}

func (s situation) equal(o situation) bool {
	return slices.Equal(s.running, o.running) && s.ring == o.ring && s.serves == o.serves && s.hasData == o.hasData
}

func (m *Monitor) situation() situation {
	current := situation{hasData: m.HasInitialData()}
	if s := m.Self.Keeper.State(); s != nil {
		current.ring = s.Version()
		current.serves = m.Self.Idle() == nil && m.AwaitedData() == nil
	}
	for _, n := range m.Self.Pool.View().Nodes() {
		if n.Status != membership.Down {
			current.running = append(current.running, n.Boot)
		}
	}
	return current
}

// measureClocks returns the clock offsets of the nodes that answer in time, including this one.
func (m *Monitor) measureClocks(ctx context.Context) map[string]*health.ClockOffset {
	offsets := map[string]*health.ClockOffset{m.Self.Name: {}}
	measure := func(ctx context.Context, seen membership.Node) (health.ClockOffset, error) {
		client, err := m.Self.Peers.Client(seen.Name)
		if err != nil { // It is down, or it is this node.
			return health.ClockOffset{}, err
		}
		return m.Clock.Measure(ctx, client)
	}
	for _, r := range ask.All(ctx, m.Self.Pool.View().Nodes(), ask.Options[membership.Node]{}, measure) {
		if r.Err == nil {
			offsets[r.Member.Name] = &r.Answer
		}
	}
	return offsets
}

// Change returns the progress of the current topology change and whom it waits for, or nil.
func (m *Monitor) Change(s *topology.State, view *membership.View, held map[string]health.Stats, bytesToMove int64) *health.Change {
	if s.Settled() {
		return nil
	}
	c := &health.Change{To: s.Version(), WaitingFor: m.Self.Keeper.Waiting(view)}
	for _, name := range c.WaitingFor {
		if why := held[name].Hindrance; why != "" {
			if c.Reasons == nil {
				c.Reasons = map[string]string{}
			}
			c.Reasons[name] = why
		}
	}
	size := health.CopySize(s.Read, held) // Transfers count uncompressed bytes, which this converts to partitions.
	m.mu.Lock()
	m.progress = m.progress.Later(health.ProgressOf(s, held, size))
	p := m.progress
	m.mu.Unlock()
	if p.Todo > 0 {
		c.BytesToMove = bytesToMove
		c.BytesMoved = int64(p.Done / p.Todo * float64(bytesToMove))
	}
	return c
}

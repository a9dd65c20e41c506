package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// statsQuestion asks a node for its Stats; see peer.Client.Ask.
	statsQuestion = "stats"
	statsTimeout  = time.Second
	// statsAge is for how long the answers are good: status promises 2 s.
	statsAge = time.Second
)

// Stats returns what this node's store holds alive, or held when it answered last. Keys and Entries
// omit live internal entries. Bytes includes them, because they hold the elements of large collections.
func (n *Node) Stats() kv.Stats {
	c, ok := n.store.(kv.Counter)
	if ok && n.stall.Stalled() == nil {
		held := c.Stats(n.clock.Now())
		internal := min(n.replica.InternalEntries(), held.Keys)
		held.Keys, held.Entries = held.Keys-internal, held.Entries-internal
		n.stats.own.Store(&held)
	}
	if last := n.stats.own.Load(); last != nil {
		return *last
	}
	return kv.Stats{}
}

// StoreHangs returns for how long the store has not answered, 0 where it does its
// work.
func (n *Node) StoreHangs() time.Duration {
	if silent := n.stall.Silent(); silent >= replica.Silence {
		return silent
	}
	return 0
}

// Room returns how many bytes the store may still take, and how many in all: see
// [kv.Bounded]. Both are 0 where the store does not know, or does not answer.
func (n *Node) Room() (free, total int64) {
	if store, ok := n.store.(kv.Bounded); ok && n.stall.Stalled() == nil {
		return store.Room()
	}
	return 0, 0
}

// ClockOffset returns how far this node's clock is ahead of the others': see
// [clock.Clock.Offset].
func (n *Node) ClockOffset() time.Duration { return n.clock.Offset() }

func (n *Node) ownStats() health.Stats {
	held := n.Stats()
	out := health.Stats{Keys: held.Keys, Bytes: held.Bytes, Hints: n.upkeep.Hints(), Work: n.work.sum()}
	out.Repaired, out.StoreBytes = n.Upkeep().Repaired, held.Resident
	out.Tombstones = max(0, held.Entries-held.Keys)
	if free, total := n.Room(); total > 0 {
		out.StoreLimit = min(held.Resident+free, total)
		out.StoreFree, out.StoreSize = free, total
	}
	if n.cfg.Process != nil {
		out.Process = n.cfg.Process()
	}
	out.To, out.Coming, out.Moved = n.upkeep.Transfer()
	if err := n.keeper.Hindrance(); err != nil {
		out.Hindrance, _, _ = strings.Cut(err.Error(), "\n") // the first of several
	}
	if err := n.stall.Stalled(); err != nil {
		out.Trouble = err.Error()
	}
	if err := n.idles(); err != nil {
		out.Waits = err.Error()
	}
	_, out.Evicted = n.Eviction()
	out.Quarantine = n.quarantineState()
	out.Unchecked = n.upkeep.Unchecked()
	if err := cmp.Or(n.clock.Full(), n.lacking()); err != nil {
		out.Lacks = err.Error()
	}
	return out
}

// statsCache keeps what the other nodes last said that they hold.
type statsCache struct {
	own atomic.Pointer[kv.Stats] // what this node's store last said

	mu       sync.Mutex // guards what follows; held while nodes are asked, so that they are asked once
	asked    time.Time
	byNode   map[string]health.Stats
	progress health.Progress // the last that was shown
}

// Status returns the state of the cluster as this node sees it. Where it knows no ring
// yet, that says what it waits for. So it has no error; others that tell of a cluster may.
func (n *Node) Status(ctx context.Context) (Status, error) {
	view := n.pool.View()
	held := n.held(ctx, view)
	s := n.keeper.State()
	if s == nil {
		return n.outside(view, held), nil
	}
	v := health.View{
		Self: n.cfg.Name, State: s, Pool: view, Stats: held, Down: n.keeper.Absent(), Now: time.Now(),
		Expects: n.cfg.Others, Change: n.change(s, view, held), Queue: n.keeper.Queue(),
	}
	c := v.Coverage()
	out := Status{
		Problems: v.Problems(), Cluster: s.Cluster(), Ring: s.Version(), Foreign: view.Foreign(),
		Change: v.Change, Settled: v.Settled(), UnderReplicated: c.Lacking, Unserved: c.Unserved,
	}
	out.Problems = health.WithDataLoss(out.Problems, s, view, held, nil)
	out.Problems = append(out.Problems, n.evictionWarnings(view)...)
	out.State = health.Worst(out.Problems)
	if repairs, ok := n.upkeep.Repairs(); ok {
		out.LastRepair = repairs.Alike
	}
	for _, st := range held {
		out.Hints += st.Hints
	}
	for at, m := range s.Ring.Members() {
		seen, known := view.Find(m.Name)
		if !known {
			seen = membership.Node{Name: m.Name, Status: membership.Down}
		}
		state := memberState(seen, held)
		state.Weight, state.Zone, state.Partitions = m.Weight, m.Zone, s.Ring.Owned(at)
		out.Members = append(out.Members, state)
	}
	for _, seen := range view.Nodes() {
		if s.Ring.Index(seen.Name) < 0 && seen.Status != membership.Down {
			out.Members = append(out.Members, memberState(seen, held))
		}
	}
	return out, nil
}

// outside is Status where this node knows no ring.
func (n *Node) outside(view *membership.View, held map[string]health.Stats) Status {
	out := Status{State: health.Down, Foreign: view.Foreign()}
	var silent []string
	answered := false
	for _, seen := range view.Nodes() {
		m := memberState(seen, held)
		out.Members = append(out.Members, m)
		switch {
		case seen.Name == n.cfg.Name || seen.Status == membership.Down:
		case m.Silent:
			silent = append(silent, m.Name)
		default:
			answered = true
		}
	}
	if answered { // by one that answers it can join
		silent = nil
	}
	out.Problems = []health.Problem{health.Outside(n.cfg.Name, time.Since(n.began), n.keeper.Unfounded(), silent)}
	out.Problems = health.WithDataLoss(out.Problems, nil, view, held, n.formerMembers())
	out.Problems = append(out.Problems, (&health.View{Stats: held, Now: time.Now()}).Warnings()...)
	return out
}

func memberState(seen membership.Node, held map[string]health.Stats) MemberState {
	has, answered := held[seen.Name]
	return MemberState{
		Name: seen.Name, HTTP: seen.HTTP, Peer: seen.Peer, Gossip: seen.Gossip,
		Status: string(seen.Status), Weight: max(1, seen.Weight), Zone: seen.Zone,
		Keys: has.Keys, Bytes: has.Bytes, Version: seen.Software, Software: seen.Software, Trouble: has.Trouble, Lacks: has.Lacks,
		Eviction: evict.Policy(seen.Eviction).String(), Evicted: has.Evicted,
		Silent: !answered, Requests: has.Requests, RequestMicros: has.Micros, Repaired: has.Repaired,
		StoreBytes: has.StoreBytes, StoreLimit: has.StoreLimit, Tombstones: has.Tombstones,
	}
}

// held returns what each node that is up says of itself, at most statsAge old. Who does
// not answer in time is not in it.
func (n *Node) held(ctx context.Context, view *membership.View) map[string]health.Stats {
	n.stats.mu.Lock()
	defer n.stats.mu.Unlock()
	if n.stats.byNode != nil && time.Since(n.stats.asked) < statsAge {
		return n.stats.byNode
	}
	// What is learned is for others too, also when who asked has gone.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), statsTimeout)
	defer cancel()
	var mu sync.Mutex // guards held
	held := map[string]health.Stats{}
	own := make(chan health.Stats, 1) // the store may be a server that does not answer
	go func() { own <- n.ownStats() }()
	var wg sync.WaitGroup
	wg.Go(func() { // not after the others: where one of them is silent, time is up then
		select {
		case has := <-own:
			mu.Lock()
			defer mu.Unlock()
			held[n.cfg.Name] = has
		case <-ctx.Done():
		}
	})
	for _, node := range view.Nodes() {
		if node.Name == n.cfg.Name || node.Status == membership.Down {
			continue
		}
		wg.Go(func() {
			var theirs health.Stats
			if n.peers.Ask(ctx, node.Name, statsQuestion, struct{}{}, &theirs) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			held[node.Name] = theirs
		})
	}
	wg.Wait()
	n.stats.asked, n.stats.byNode = time.Now(), held
	return held
}

// What a replica holds of a key.
const (
	stateLive    = "live"
	stateDeleted = "deleted"
	stateExpired = "expired"
	stateAbsent  = "absent"
	stateUnknown = "unknown" // it did not answer
)

// Explain says where a key lives, and what each of its replicas holds: those
// that are read first, the owner leading, then those that only another live
// ring version has. Its error is ErrNotReady.
func (n *Node) Explain(ctx context.Context, key []byte) (Explanation, error) {
	s := n.keeper.State()
	if s == nil {
		return Explanation{}, n.notReady()
	}
	p := s.Ring.Partition(key)
	to, err := topology.ReplicasOf(s, p, 0, n.id)
	if err != nil {
		return Explanation{}, err
	}
	out := Explanation{
		Partition: p, Owner: to.Members[0].Name, Ring: s.Version(),
		Replicas: make([]ReplicaState, len(to.Members)),
	}
	ctx, cancel := context.WithTimeout(ctx, statsTimeout) // who takes longer is unknown
	defer cancel()
	key = slices.Clone(key)
	inParallel(len(to.Members), func(i int) func() {
		return func() { out.Replicas[i] = n.replicaState(ctx, s, to.Members[i], key) }
	})
	return out, nil
}

func (n *Node) replicaState(ctx context.Context, s *topology.State, m *ring.Member, key []byte) ReplicaState {
	seen, known := n.pool.View().Find(m.Name)
	r := ReplicaState{
		Name: m.Name, HTTP: seen.HTTP, State: stateUnknown,
		Alive: known && seen.Status != membership.Down,
	}
	held := n.ask(ctx, s, m, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}})
	switch {
	case errors.Is(held.Err, kv.ErrNotFound):
		r.State = stateAbsent
		return r
	case held.Err != nil:
		return r
	case held.Entry.Expired(n.clock.Now()):
		r.State = stateExpired
	case held.Entry.Deleted:
		r.State = stateDeleted
	default:
		r.State = stateLive
	}
	r.Version = held.Entry.Version
	return r
}

// Upkeep is what the metrics tell of a node's care for its replicas.
type Upkeep struct {
	Changing bool  // a change of the ring is under way
	Hints    int64 // what this node keeps in mind for members that have missed it
	Repaired int64 // entries that this node has mended since it began, here or elsewhere
	Purged   int64 // tombstones removed from its store since it started
	// Compares says that this node compares its copies with those of others, and Compared when
	// it last began to do so with all of them and without an error; zero: never yet.
	Compares bool
	Compared time.Time
	// UnderReplicated counts the partitions with a replica on a member that is down.
	//
	// Deprecated: Use Status.UnderReplicated, which also counts failing stores.
	UnderReplicated int
}

// Upkeep returns what this node knows without asking others.
func (n *Node) Upkeep() Upkeep {
	s := n.keeper.State()
	if s == nil {
		return Upkeep{}
	}
	up := Upkeep{
		Changing: !s.Settled(), Hints: n.upkeep.Hints(), Repaired: n.repaired.Load(),
		UnderReplicated: underReplicated(s.Ring, n.pool.View()),
	}
	_, up.Purged = n.replica.Collected()
	if repairs, ok := n.upkeep.Repairs(); ok {
		up.Repaired += int64(repairs.Entries)
		up.Compares, up.Compared = s.Ring.Copies() > 1, repairs.Sound
	}
	return up
}

// change says whom a change of the ring waits for, and how far the copies are that it
// brings to new places; nil where none is under way.
func (n *Node) change(s *topology.State, view *membership.View, held map[string]health.Stats) *health.Change {
	if s.Settled() {
		return nil
	}
	c := &health.Change{To: s.Version(), WaitingFor: n.keeper.Waiting(view)}
	for _, name := range c.WaitingFor {
		if why := held[name].Hindrance; why != "" {
			if c.Reasons == nil {
				c.Reasons = map[string]string{}
			}
			c.Reasons[name] = why
		}
	}
	size := health.CopySize(s.Read, held)
	n.stats.mu.Lock()
	n.stats.progress = n.stats.progress.Later(health.ProgressOf(s, held, size))
	p := n.stats.progress
	n.stats.mu.Unlock()
	c.BytesMoved, c.BytesToMove = int64(p.Done*size), int64(p.Todo*size)
	return c
}

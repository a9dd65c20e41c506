package coordinator_test

import (
	"context"
	"errors"
	"net"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// references are the members with which a test compares another. All but the first have the signal of their name.
var references = []string{"healthy", "lagging", "slow", "overdue", "suspect"}

// idleNode is the node "self" in a ring with "peer" and the references. It does not run, so a test can set the state of
// its failure detectors, and nothing resets it. It must be used in a synctest bubble.
type idleNode struct {
	*node.Node
	*coordinator.Coordinator
	t         *testing.T
	substrate node.Substrate
	pool      *fixedPool
	dialed    sync.Map // It has the names of the members that the node has called.
}

func newIdleNode(t *testing.T) *idleNode {
	n := &idleNode{t: t, pool: &fixedPool{changed: make(chan struct{})}}
	var members []ring.Member
	for i, name := range append([]string{"peer"}, references...) {
		storage := uint64(i + 1)
		members = append(members, ring.Member{Name: name, Storage: storage, Weight: 1})
		meta := membership.NodeMeta{Peer: name, Storage: storage}
		n.pool.nodes = append(n.pool.nodes, membership.Node{Name: name, NodeMeta: meta, Status: membership.Alive})
	}
	store := (&cluster{t: t}).newStore()
	t.Cleanup(func() { store.Close() })
	cfg := node.Config{Name: "self", Ring: topology.Config{Partitions: partitions}, Dial: n.dial}
	var err error
	n.Node, err = node.New(t.Context(), cfg, store, n.pool, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	n.Coordinator = *field[*coordinator.Coordinator](n.Node, "coordinator")
	*field[*node.Node](&n.substrate, "n") = n.Node
	n.setRing(append(members, ring.Member{Name: "self", Storage: n.Self.ID, Weight: 1}))

	var following sync.WaitGroup
	following.Go(func() { n.Self.Peers.Run(t.Context()) })
	t.Cleanup(following.Wait)
	time.Sleep(time.Minute) // A member cannot have been silent for longer than it has been known.
	synctest.Wait()
	for _, name := range references[1:] {
		n.raise(name, name)
	}
	return n
}

func (n *idleNode) setRing(members []ring.Member) {
	r, err := ring.New(ring.Record{Version: 1, Cluster: "c", Partitions: partitions, Replicas: len(members), Members: members})
	if err != nil {
		n.t.Fatal(err)
	}
	s := &topology.State{Ring: r, Read: r, Live: []*ring.Ring{r}, Self: r.IndexOf(n.Self.ID), Confirmed: true}
	saved := addressOf(s, "hardState").Elem()
	saved.Set(reflect.New(saved.Type().Elem()))
	field[atomic.Int64](s, "users").Store(1) // The current state holds a reference to itself.
	field[atomic.Pointer[topology.State]](n.Self.Keeper, "now").Store(s)
}

func (n *idleNode) member(name string) *ring.Member {
	members := n.Ring().Members()
	return &members[slices.IndexFunc(members, func(m ring.Member) bool { return m.Name == name })]
}

func (n *idleNode) dial(_ context.Context, name string) (net.Conn, error) {
	n.dialed.Store(name, true)
	return nil, errors.New("no network")
}

func (n *idleNode) wasCalled(name string) bool {
	if name == "self" {
		return n.Replica.Served.Load() > 0
	}
	_, dialed := n.dialed.Load(name)
	return dialed
}

// raise gives a member a signal.
func (n *idleNode) raise(name, signal string) {
	switch {
	case signal == "zonePaused":
		n.Transport.PauseZone()
	case signal == "overdue":
		n.Transport.MarkOverdue(n.member(name))
	case signal == "down":
		n.pool.markDown(name)
	case name == "self":
		n.raiseOwn(signal)
	default:
		n.raiseOfPeer(name, signal)
	}
}

// silences holds how long a member has not answered if it has a signal.
var silences = map[string]time.Duration{"lagging": replica.Silence - time.Millisecond, "stalled": replica.Silence}

func (n *idleNode) raiseOwn(signal string) {
	switch signal {
	case "lagging", "stalled":
		age := time.Since(*field[time.Time](n.Stall, "made"))
		field[atomic.Int64](n.Stall, "silentSince").Store(int64(age - silences[signal]))
	case "slow":
		field[atomic.Pointer[slowness.Verdict]](n.Self.Peers, "speed", "verdict").Store(&slowness.Verdict{})
	case "unconfirmed":
		n.Self.Keeper.State().Confirmed = false
	case "backfilling":
		*field[bool](n.Self.Keeper.State(), "hardState", "Backfill") = true
	case "full":
		field[atomic.Pointer[error]](n.Clock, "bound", "full").Store(&kv.ErrFull)
	default:
		n.t.Fatalf("this node has no signal %q", signal)
	}
}

func (n *idleNode) raiseOfPeer(name, signal string) {
	client, err := n.Self.Peers.Client(name)
	if err != nil {
		n.t.Fatal(err)
	}
	age := 1 + time.Since(*field[time.Time](client, "born"))
	switch signal {
	case "lagging", "stalled":
		field[atomic.Int64](laneOf(client, peer.Writes), "asked").Store(int64(age - silences[signal]))
	case "slow", "ahead":
		field[atomic.Bool](client, signal).Store(true)
	case "suspect":
		field[atomic.Int64](client, "suspected").Store(int64(age))
	case "cutOff":
		field[atomic.Int64](client, "reports", "first").Store(int64(age))
	default:
		n.t.Fatalf("a peer has no signal %q", signal)
	}
}

// laneOf returns a pointer to one of a client's lanes.
func laneOf(client *peer.Client, lane peer.Lane) any {
	lanes := addressOf(client, "lanes", "lanes").MethodByName("Load").Call(nil)[0]
	return lanes.Elem().Index(int(lane)).Interface()
}

// fixedPool is a gossip pool that changes only by markDown.
type fixedPool struct {
	nodes   []membership.Node
	changed chan struct{}
}

func (p *fixedPool) markDown(name string) {
	at := slices.IndexFunc(p.nodes, func(n membership.Node) bool { return n.Name == name })
	p.nodes[at].Status = membership.Down
	p.changed <- struct{}{}
	synctest.Wait()
}

func (p *fixedPool) View() *membership.View                  { return membership.NewView(slices.Clone(p.nodes)) }
func (p *fixedPool) Watch() (<-chan struct{}, func())        { return p.changed, func() {} }
func (p *fixedPool) Update(func(*membership.NodeMeta)) error { return nil }
func (p *fixedPool) Joined() bool                            { return true }
func (p *fixedPool) Keep([]string)                           {}

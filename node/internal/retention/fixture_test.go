package retention

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

const (
	maxGrace    = time.Hour
	outageGrace = 2 * time.Hour
	// now is the Unix millisecond at which the policies' clocks stand still.
	now = 1_000_000_000_000
)

// ago returns the Unix millisecond that lies a duration before now.
func ago(d time.Duration) int64 { return now - d.Milliseconds() }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testNode is a Policy, and the replica, clock and metadata that it uses.
type testNode struct {
	*Policy
	passed               int64
	threshold, recovered int64
	noMarks              bool
	meta                 map[string][]byte
	saveErr              error
}

// newNode returns a node without peers.
func newNode(t *testing.T) *testNode {
	t.Helper()
	n := &testNode{passed: now, meta: map[string][]byte{}}
	keeper := topology.New(topology.Config{Storage: 1, Partitions: 1}, n, pool{}, nil, kv.NewClock(nil), hclog.NewNullLogger())
	grace := Defaults()
	grace.Max = maxGrace
	var err error
	n.Policy, err = New(t.Context(), Config{
		Grace: grace, OutageGrace: outageGrace, Self: &member.Self{Keeper: keeper}, Replica: n, Meta: n,
		Now: func() int64 { return now }, Passed: func() int64 { return n.passed },
	})
	must(t, err)
	return n
}

// restart replaces the policy with one that knows only what was saved.
func (n *testNode) restart(t *testing.T) {
	t.Helper()
	var err error
	n.Policy, err = New(t.Context(), n.cfg)
	must(t, err)
}

// runCluster runs a parallel subtest on a fake clock and network. The ring has three members, of which the test
// gets those that are up.
func runCluster(t *testing.T, name string, up int, test func(t *testing.T, nodes []*testNode)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			record := ring.Record{Version: 1, Cluster: "c", Partitions: 1, Replicas: 3}
			for id := range uint64(3) {
				record.Members = append(record.Members, ring.Member{Name: fmt.Sprint("n", id+1), Storage: id + 1, Weight: 1})
			}
			network := simnet.New(1)
			var nodes []*testNode
			for _, m := range record.Members[:up] {
				n := newNode(t)
				nodes = append(nodes, n)
				saved := map[string]any{"storage": "1", "records": []ring.Record{record}, "read": 1}
				must(t, kv.SaveJSON(ctx, n, "ring", "the ring", saved))
				must(t, n.cfg.Self.Keeper.Load(ctx))

				host := network.Host(m.Name)
				identity := peer.Identity{Name: m.Name, Boot: 1, Cluster: func() string { return "c" }, Storage: func() uint64 { return m.Storage }}
				peers := peer.NewDirectory(peer.ClientConfig{Self: identity, Dial: host.Dial}, pool(record.Members[:up]), func() {})
				n.cfg.Self.ID = m.Storage
				n.cfg.Self.Peers = peers
				answers := peer.Answers{}
				n.Register(answers)
				server := peer.NewServer(peer.ServerConfig{Self: identity, Answers: answers}, nil)
				listener, err := host.Listen(1)
				must(t, err)
				running.Go(func() { _ = server.Serve(ctx, listener) })
				running.Go(func() { _ = peers.Run(ctx) })
			}
			synctest.Wait()
			test(t, nodes)
		})
	})
}

func (n *testNode) Collected() (threshold, purged int64) { return n.threshold, 0 }
func (n *testNode) Recovered() int64                     { return n.recovered }
func (n *testNode) UsesMarks() bool                      { return !n.noMarks }

func (n *testNode) LoadMeta(_ context.Context, name string) ([]byte, error) {
	if data, ok := n.meta[name]; ok {
		return data, nil
	}
	return nil, kv.ErrNotFound
}

func (n *testNode) SaveMeta(_ context.Context, name string, data []byte) error {
	if n.saveErr == nil {
		n.meta[name] = data
	}
	return n.saveErr
}

// pool is a gossip pool in which these members are up.
type pool []ring.Member

func (p pool) View() *membership.View {
	var nodes []membership.Node
	for _, m := range p {
		meta := membership.NodeMeta{Boot: 1, Peer: m.Name + ":1", Storage: m.Storage, Member: true}
		nodes = append(nodes, membership.Node{Name: m.Name, NodeMeta: meta, Status: membership.Alive})
	}
	return membership.NewView(nodes)
}

func (pool) Watch() (<-chan struct{}, func())        { return nil, func() {} }
func (pool) Update(func(*membership.NodeMeta)) error { return nil }
func (pool) Joined() bool                            { return true }
func (pool) Keep([]string)                           {}

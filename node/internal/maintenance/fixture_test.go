package maintenance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// All times in these tests are Unix milliseconds, long before the fake clock's.

const (
	testKey = "k"
	// spare is the index of the node that is no replica in the first ring.
	spare = 3
)

// The steps of a node that a test can intercept.
const (
	storeApply     = "apply"
	storeGet       = "get"
	saveRing       = "save ring"
	saveThresholds = "save horizons"
	saveMarks      = "save marks"
	saveFlushes    = "save flushes"
	answerDigests  = "answer digests"
	takesPart      = "takes part"
)

// setup describes a cluster. The zero value has a settled ring.
type setup struct {
	growing bool  // a second ring is live, which makes the spare node a replica too
	merging []int // the nodes that have recovered entries to merge
}

// cluster has four nodes and one partition, on a fake clock and network. The first three nodes are the replicas, in
// the ring's order. No background task runs, and the ring never advances.
type cluster struct {
	t     *testing.T
	nodes []*testNode
}

// testNode is a real replica with its maintenance. It is also the node's Coordinator and gossip pool.
type testNode struct {
	*Maintenance
	cluster *cluster
	member  ring.Member
	disk    *hookedStore
	config  replica.Config
	down    atomic.Bool
	gossip  chan struct{}
	settles atomic.Int64 // calls of Settle
}

// runCluster runs a parallel subtest with a new cluster. The subtest fails if a hook was never called.
func runCluster(t *testing.T, name string, s setup, test func(t *testing.T, c *cluster)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			c := newCluster(t, s)
			network := simnet.New(1)
			for i, n := range c.nodes {
				n.start(ctx, s, network.Host(n.member.Name), slices.Contains(s.merging, i), &running)
			}
			synctest.Wait()
			for _, n := range c.nodes {
				n.confirmRing()
			}
			test(t, c)
			for _, n := range c.nodes {
				n.disk.unhook(t)
			}
		})
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// checkCause checks an error that has no sentinel, or has lost it on the wire.
func checkCause(t *testing.T, err error, cause string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), cause) {
		t.Errorf("got %v, want an error with %q", err, cause)
	}
}

func ringRecords(s setup) []ring.Record {
	first := ring.Record{Version: 1, Cluster: "c", Partitions: 1, Replicas: 3}
	for id := range uint64(spare + 1) {
		first.Members = append(first.Members, ring.Member{Name: fmt.Sprint("n", id+1), Storage: id + 1, Weight: 1})
	}
	if !s.growing {
		return []ring.Record{first}
	}
	second := first
	second.Version = 2
	second.Replicas = 4
	return []ring.Record{first, second}
}

func newCluster(t *testing.T, s setup) *cluster {
	first, err := ring.New(ringRecords(s)[0])
	must(t, err)
	order := slices.Clone(first.Replicas(0))
	for at := range first.Members() {
		if !first.Holds(0, at) {
			order = append(order, at)
		}
	}
	c := &cluster{t: t}
	for _, at := range order {
		store, err := memorykv.New(memorykv.Options{Partitions: 1})
		must(t, err)
		t.Cleanup(func() { store.Close() })
		disk := &hookedStore{Store: store}
		c.nodes = append(c.nodes, &testNode{cluster: c, member: first.Members()[at], disk: disk, gossip: make(chan struct{}, 1)})
	}
	return c
}

// start assembles the node, and connects it to its peers until ctx is done.
func (n *testNode) start(ctx context.Context, s setup, host *simnet.Host, merging bool, running *sync.WaitGroup) {
	t := n.cluster.t
	name := n.member.Name
	storage := n.member.Storage
	hlc := kv.NewClock(nil)
	logger := hclog.NewNullLogger()
	self := peer.Identity{Name: name, Boot: 1, Cluster: func() string { return "c" }, Storage: func() uint64 { return storage }}
	peers := peer.NewDirectory(peer.ClientConfig{Self: self, Clock: hlc, Dial: host.Dial}, n, func() {})

	saved := map[string]any{"storage": fmt.Sprint(storage), "records": ringRecords(s), "read": 1, "merge": merging}
	must(t, kv.SaveJSON(ctx, n.disk, "ring", "the ring", saved))
	keeper := topology.New(topology.Config{Name: name, Storage: storage, Partitions: 1}, n.disk, idle{}, peers, hlc, logger)
	must(t, keeper.Load(ctx))
	keeper.Manage(idle{})

	nodeClock, err := clock.New(ctx, name, hlc, nil)
	must(t, err)
	n.config = replica.Config{
		Name: name, Store: n.disk, Meta: n.disk, Ring: keeper, HLC: hlc, Clock: nodeClock, Partitions: 1,
		Stall: replica.NewStallDetector(n.disk, func() {}, new(sync.WaitGroup)),
	}
	n.Maintenance, err = New(ctx, Config{Storage: storage, Partitions: 1}, Parts{
		Coordinator: n, Ring: keeper, Replica: n.reopen(), Store: n.disk, Meta: n.disk, Clock: nodeClock, Peers: peers, Logger: logger,
	})
	must(t, err)

	answers := peer.Answers{}
	n.Replica.Register(answers)
	for question, answer := range answers {
		answers[question] = func(ctx context.Context, request json.RawMessage) (any, error) {
			if err := n.disk.reach("answer " + question); err != nil {
				return nil, err
			}
			return answer(ctx, request)
		}
	}
	keeper.Register(answers)
	server := peer.NewServer(peer.ServerConfig{Self: self, Clock: hlc, Answers: answers}, n.Replica)
	listener, err := host.Listen(1)
	must(t, err)
	running.Go(func() { _ = server.Serve(ctx, listener) })
	running.Go(func() { _ = peers.Run(ctx) })
}

// reopen returns the replica that a restart would load from the node's store.
func (n *testNode) reopen() *replica.Replica {
	r, err := replica.New(n.cluster.t.Context(), n.config)
	must(n.cluster.t, err)
	return r
}

// confirmRing runs the node's keeper until it may serve. The keeper cannot save meanwhile, so it makes no progress.
func (n *testNode) confirmRing() {
	t := n.cluster.t
	for _, other := range n.cluster.nodes {
		if other != n {
			must(t, n.Ring.Refresh(t.Context(), other.member.Name))
		}
	}
	n.fail(saveRing, kv.ErrUnavailable)
	defer n.disk.unhook(t)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	stopped := make(chan error)
	go func() { stopped <- n.Ring.Run(ctx) }()
	_, err := n.Ring.Wait(ctx, func(s *topology.State) bool { return s.Confirmed })
	synctest.Wait()
	stop()
	must(t, <-stopped)
	must(t, err)
}

// fail makes a step of the node fail from now on.
func (n *testNode) fail(step string, err error) { n.disk.hook(step, func() error { return err }) }

// goDown makes gossip report the node as down.
func (n *testNode) goDown() {
	n.down.Store(true)
	for _, other := range n.cluster.nodes {
		other.gossip <- struct{}{}
	}
	synctest.Wait()
}

func versionAt(ms int64) kv.Version { return kv.Version{Time: kv.Reading(ms), Node: 1} }

func value(key string, ms int64) kv.Entry {
	return kv.Entry{Key: []byte(key), Value: []byte("v"), Version: versionAt(ms)}
}

func tombstone(key string, ms int64) kv.Entry {
	return kv.Entry{Key: []byte(key), Deleted: true, Version: versionAt(ms)}
}

// serve runs a coordinator's operation on the node's replica.
func (n *testNode) serve(ctx context.Context, verb kv.Verb, e kv.Entry) error {
	call := peer.Call{Lane: peer.ReplicaWrites, Ring: n.Ring.State().Version(), Ops: []kv.Op{{Verb: verb, Entry: e}}, Results: make([]kv.Result, 1)}
	n.Replica.Serve(ctx, &call)
	return call.Results[0].Err
}

func (n *testNode) put(e kv.Entry) {
	n.cluster.t.Helper()
	must(n.cluster.t, n.serve(n.cluster.t.Context(), kv.Apply, e))
}

// promise makes the replica refuse the entries of a key that are older than a time.
func (n *testNode) promise(key string, ms int64) {
	n.cluster.t.Helper()
	must(n.cluster.t, n.serve(n.cluster.t.Context(), kv.Promise, kv.Entry{Key: []byte(key), Version: versionAt(ms)}))
}

func (n *testNode) raiseThreshold(ms int64) {
	n.cluster.t.Helper()
	must(n.cluster.t, n.Replica.TakeThresholds(n.cluster.t.Context(), map[int]uint64{0: kv.Reading(ms)}))
}

// mark leaves the replica as a completed collection pass with that cutoff would.
func (n *testNode) mark(ms int64) {
	t := n.cluster.t
	t.Helper()
	n.raiseThreshold(ms)
	version := n.Ring.State().Version()
	marks := map[int]uint64{0: kv.Reading(ms)}
	must(t, n.Replica.SaveMarks(t.Context(), version, marks))
	must(t, n.Replica.ActivateMarks(version, marks))
}

// saved returns the GC threshold and the mark that a restart would find.
func (n *testNode) saved() (threshold, mark int64) {
	r := n.reopen()
	millis := func(time uint64) int64 { return kv.Version{Time: time}.Wall().UnixMilli() }
	return millis(r.Local(false).Threshold(0)), millis(r.Mark(0))
}

// checkHolders checks which nodes have an entry of a key, which may be a tombstone.
func (c *cluster) checkHolders(key string, want []int) {
	c.t.Helper()
	var got []int
	for i, n := range c.nodes {
		if _, err := n.disk.Store.Get(c.t.Context(), []byte(key), nil); !errors.Is(err, kv.ErrNotFound) {
			must(c.t, err)
			got = append(got, i)
		}
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("nodes %v have an entry of %q, want %v", got, key, want)
	}
}

// Settle fails as if the key had no quorum.
func (n *testNode) Settle(context.Context, []byte) error {
	n.settles.Add(1)
	return peer.ErrUnavailable
}

func (n *testNode) Purge(ctx context.Context, _ *topology.State, refs []kv.Ref) (purged int, failure error) {
	for _, ref := range refs {
		var err error
		for _, other := range n.cluster.nodes[:spare] {
			err = errors.Join(err, other.serve(ctx, kv.Purge, kv.Entry{Key: ref.Key, Version: ref.Version}))
		}
		if err == nil {
			purged++
		}
		failure = errors.Join(failure, err)
	}
	return purged, failure
}

func (n *testNode) TakesPart() error { return n.disk.reach(takesPart) }

func (n *testNode) Watch() (<-chan struct{}, func()) { return n.gossip, func() {} }

func (n *testNode) View() *membership.View {
	var nodes []membership.Node
	for _, other := range n.cluster.nodes {
		meta := membership.NodeMeta{Boot: 1, Peer: other.member.Name + ":1", Storage: other.member.Storage, Member: true}
		node := membership.Node{Name: other.member.Name, NodeMeta: meta, Status: membership.Alive}
		if other.down.Load() {
			node.Status = membership.Down
		}
		nodes = append(nodes, node)
	}
	return membership.NewView(nodes)
}

// hookedStore is a memory store that calls a hook before some steps. If the hook fails, so does the step.
type hookedStore struct {
	*memorykv.Store

	mu      sync.Mutex // guards what follows
	hooks   map[string]func() error
	reached map[string]bool
}

func (s *hookedStore) hook(step string, hook func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hooks == nil {
		s.hooks = map[string]func() error{}
		s.reached = map[string]bool{}
	}
	s.hooks[step] = hook
}

// unhook removes all hooks, and fails the test if one was never called.
func (s *hookedStore) unhook(t *testing.T) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for step := range s.hooks {
		if !s.reached[step] {
			t.Errorf("the hook for %q was never called", step)
		}
	}
	s.hooks = nil
}

func (s *hookedStore) reach(step string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	hook := s.hooks[step]
	if hook == nil {
		return nil
	}
	s.reached[step] = true
	return hook()
}

func (s *hookedStore) Apply(ctx context.Context, entries []kv.Entry, applied []kv.Applied) error {
	if err := s.reach(storeApply); err != nil {
		return err
	}
	return s.Store.Apply(ctx, entries, applied)
}

func (s *hookedStore) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	if err := s.reach(storeGet); err != nil {
		return kv.Entry{}, err
	}
	return s.Store.Get(ctx, key, dst)
}

func (s *hookedStore) SaveMeta(ctx context.Context, name string, data []byte) error {
	if err := s.reach("save " + name); err != nil {
		return err
	}
	return s.Store.SaveMeta(ctx, name, data)
}

// idle is the topology.Pool and topology.Data of a keeper that must not change anything.
type idle struct{}

func (idle) View() *membership.View                  { return membership.NewView(nil) }
func (idle) Watch() (<-chan struct{}, func())        { return nil, func() {} }
func (idle) Update(func(*membership.NodeMeta)) error { return nil }
func (idle) Joined() bool                            { return true }
func (idle) Keep([]string)                           {}

func (idle) Empty(context.Context, []int) error                     { return peer.ErrUnavailable }
func (idle) Compare(context.Context, uint64, []topology.Task) error { return peer.ErrUnavailable }
func (idle) Clean(context.Context, *topology.State, []int) error    { return peer.ErrUnavailable }

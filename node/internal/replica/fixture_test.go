package replica

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	oldRing = 1
	newRing = 2
	testKey = "k"
)

// fixture is a replica of a single partition during a rebalance from oldRing to newRing. Reads use oldRing, and there
// is no fence at first. The rebalance never advances.
type fixture struct {
	*Replica
	t    *testing.T
	disk *cachingStore
}

// withReplica runs a test on a fake clock, with a replica that has an empty store.
func withReplica(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		store, err := memorykv.New(memorykv.Options{Partitions: 1})
		must(t, err)
		defer store.Close()
		f := &fixture{t: t, disk: &cachingStore{Store: store}}
		f.saveRings(false)
		f.restart()
		test(t, f)
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// saveRings writes the ring state that the next restart loads. The replica is the only member of newRing, so it needs
// no peer to confirm that ring.
func (f *fixture) saveRings(backfilling bool) {
	members := []ring.Member{{Name: "n1", Storage: 1, Weight: 1}, {Name: "n2", Storage: 2, Weight: 1}}
	records := []ring.Record{
		{Version: oldRing, Cluster: "c", Partitions: 1, Replicas: 3, Members: members},
		{Version: newRing, Cluster: "c", Partitions: 1, Replicas: 3, Members: members[:1]},
	}
	state := map[string]any{"storage": "1", "records": records, "read": oldRing, "backfill": backfilling}
	must(f.t, kv.SaveJSON(f.t.Context(), f.disk, "ring", "the ring", state))
}

// restart replaces the replica with a new one on the same store, and confirms its ring.
func (f *fixture) restart() {
	f.restartUnconfirmed()
	f.keeper.Manage(noPeers{})
	f.disk.refusesMeta = true // A sync that starts meanwhile must not raise the fence.
	defer func() { f.disk.refusesMeta = false }()
	ctx, stop := context.WithTimeout(f.t.Context(), time.Minute)
	stopped := make(chan error)
	go func() { stopped <- f.keeper.Run(ctx) }()
	_, err := f.keeper.Wait(ctx, func(s *topology.State) bool { return s.Confirmed })
	synctest.Wait()
	stop()
	must(f.t, <-stopped)
	must(f.t, err)
}

func (f *fixture) restartUnconfirmed() {
	ctx := f.t.Context()
	hlc := kv.NewClock(nil)
	keeper := topology.New(topology.Config{Name: "n1", Storage: 1, Partitions: 1}, f.disk, noPeers{}, noPeers{}, hlc, hclog.NewNullLogger())
	must(f.t, keeper.Load(ctx))
	nodeClock, err := clock.New(ctx, "n1", hlc, nil)
	must(f.t, err)
	f.Replica, err = New(ctx, Config{
		Name: "n1", Store: f.disk, Meta: f.disk, Ring: keeper, HLC: hlc, Clock: nodeClock, Partitions: 1,
		Stall: NewStallDetector(f.disk, func() {}, new(sync.WaitGroup)),
	})
	must(f.t, err)
}

// newCall returns the call of a coordinator whose newest ring is known.
func newCall(lane peer.Lane, known uint64, op kv.Op) *peer.Call {
	return &peer.Call{Lane: lane, Ring: known, Read: oldRing, Ops: []kv.Op{op}, Results: make([]kv.Result, 1)}
}

func newReadCall(known uint64) *peer.Call {
	return newCall(peer.ReplicaReads, known, opkind.NewRead([]byte(testKey), true))
}

// read reads testKey for a coordinator whose newest ring is known.
func (f *fixture) read(known uint64) kv.Result {
	call := newReadCall(known)
	f.Serve(f.t.Context(), call)
	return call.Results[0]
}

// write applies, promises, withdraws or purges a version of testKey for a coordinator whose newest ring is known.
func (f *fixture) write(known uint64, verb kv.Verb, version kv.Version) kv.Result {
	call := newCall(peer.ReplicaWrites, known, kv.Op{Verb: verb, Entry: kv.Entry{Key: []byte(testKey), Version: version}})
	f.Serve(f.t.Context(), call)
	return call.Results[0]
}

// cachingStore is a memory store that offers cached reads, as the disk store does.
type cachingStore struct {
	*memorykv.Store
	beforeApply func()       // It may be nil.
	beforeSave  func() error // It may be nil. Its error fails the save.
	refusesMeta bool
}

func (s *cachingStore) SaveMeta(ctx context.Context, name string, data []byte) error {
	if s.refusesMeta {
		return kv.ErrUnavailable
	}
	if s.beforeSave != nil {
		if err := s.beforeSave(); err != nil {
			return err
		}
	}
	return s.Store.SaveMeta(ctx, name, data)
}

func (s *cachingStore) Apply(ctx context.Context, entries []kv.Entry, applied []kv.Applied) error {
	if s.beforeApply != nil {
		s.beforeApply()
	}
	return s.Store.Apply(ctx, entries, applied)
}

func (s *cachingStore) GetCached(key, dst []byte) (kv.Entry, bool) {
	e, err := s.Get(context.Background(), key, dst)
	return e, err == nil
}

func (s *cachingStore) GetCachedVersion(key []byte) (kv.Entry, bool) {
	e, found := s.GetCached(key, nil)
	e.Value = nil
	return e, found
}

// noPeers is the topology.Pool, peer.Carrier and topology.Data of a node that reaches no other.
type noPeers struct{}

func (noPeers) View() *membership.View                                { return membership.NewView(nil) }
func (noPeers) Watch() (<-chan struct{}, func())                      { return nil, func() {} }
func (noPeers) Update(func(*membership.NodeMeta)) error               { return nil }
func (noPeers) Joined() bool                                          { return true }
func (noPeers) Keep([]string)                                         {}
func (noPeers) Carry(context.Context, string, string, any, any) error { return peer.ErrUnavailable }

func (noPeers) Empty(context.Context, []int) error                     { return nil }
func (noPeers) Compare(context.Context, uint64, []topology.Task) error { return peer.ErrUnavailable }
func (noPeers) Clean(context.Context, *topology.State, []int) error    { return nil }

package topology

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// A node may still have stale entries from an earlier time when it held the partition.
func TestGainedPartitionsAreEmptied(t *testing.T) {
	inWorld(t, func(w *world) {
		w.replicas = 1
		w.founded("n1", "n2")
		data := w.places["n2"].data
		s := w.state("n2")
		held := s.Ring.Held(s.Self)
		if len(data.emptied) != held || held == 0 {
			t.Errorf("n2 emptied %v and holds %d partitions; want equal counts above 0", data.emptied, held)
		}
	})
}

// requestDuringJoin lets n2 join n1. It returns n1's keeper once that reads ring 2, and a request that reads ring 1.
func requestDuringJoin(w *world) (*Keeper, *State) {
	w.replicas = 1
	w.founded("n1")
	k := w.places["n1"].keeper
	w.breaks(func(_, _, question string) (time.Duration, bool) { return 0, question == "compare" })
	w.start("n2", false)
	w.awaitThat("n1 knows two versions", func() bool { return len(k.State().Live) == 2 })
	request := k.Acquire()
	w.breaks(nil)
	w.awaitThat("n1 reads ring 2", func() bool { return k.State().Read.Version() == 2 })
	return k, request
}

func TestOldRingStaysLiveWhileARequestReadsIt(t *testing.T) {
	inWorld(t, func(w *world) {
		_, request := requestDuringJoin(w)
		w.pass(5 * time.Second)
		if s := w.state("n2"); s.Settled() {
			t.Error("n2 has dropped ring 1, under which n1 still coordinates a request")
		}
		request.Release()
		w.await(2, "n1", "n2")
	})
}

func TestAwaitRequestsWaitsOnlyForEarlierOnes(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		k := w.places["n1"].keeper
		earlier := k.Acquire()
		drained := make(chan error, 1)
		go func() { drained <- k.AwaitRequests(w.t.Context()) }()
		w.pass(time.Second)
		if len(drained) > 0 {
			t.Fatal("it has returned while a request runs")
		}
		later := k.Acquire()
		defer later.Release()
		earlier.Release()
		if err := <-drained; err != nil {
			t.Error(err)
		}
	})
}

// Regained partitions cannot be emptied while a request uses them that began when the node last held them. That request
// may itself be waiting for an update of the ring state.
func TestStateUpdatesProceedWhileEmptyingWaitsForARequest(t *testing.T) {
	inWorld(t, func(w *world) {
		k, early := requestDuringJoin(w)
		user := k.Acquire()
		early.Release()
		w.await(2, "n1", "n2")
		left := make(chan error, 1)
		go func() { left <- w.places["n2"].keeper.Leave(w.t.Context(), ChangeOptions{}) }()
		w.pass(5 * time.Second) // shorter than the timeout of a change, so that it is not retried
		if s := k.State(); s.Version() != 2 || len(w.places["n1"].data.emptied) > 0 {
			t.Errorf("during the request, n1 knows ring %d and has emptied %v; want ring 2 and nothing",
				s.Version(), w.places["n1"].data.emptied)
		}
		if err := w.soon(func(ctx context.Context) error { return k.Fence(ctx, 2) }); err != nil {
			t.Errorf("Fence while emptying waits = %v, want nil", err)
		}
		user.Release()
		if err := <-left; err != nil {
			t.Errorf("Leave = %v, want nil", err)
		}
		w.await(1, "n1")
		if emptied := w.places["n1"].data.emptied; len(emptied) == 0 {
			t.Error("n1 has not emptied the partitions that it regained")
		}
	})
}

// If several updates bring the same partitions, only the first may empty them, because writes arrive after it.
func TestPartitionsAreEmptiedOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		p := &place{name: "n1", meta: w.newStore(), data: newShelf(w), storage: 1}
		k := w.run(p, false)
		in := &Knowledge{Records: []ring.Record{record(1, "c", "n1", "n2")}}
		if err := k.deletion.lock.Acquire(w.t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		learned := make(chan error)
		for range 2 {
			go func() { learned <- k.learn(w.t.Context(), in) }()
		}
		synctest.Wait()
		k.deletion.release()
		for range 2 {
			if err := <-learned; err != nil {
				t.Errorf("learn = %v, want nil", err)
			}
		}
		if got := len(p.data.emptied); got != worldPartitions {
			t.Errorf("%d partitions were emptied, want %d", got, worldPartitions)
		}
	})
}

// This holds even if the change came first and found no cleanup to stop.
func TestCleanupYieldsToAChangeThatNeedsItsPartitions(t *testing.T) {
	for name, waits := range map[string]bool{"under way": false, "about to begin": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.replicas = 1
				w.founded("n1")
				k := w.places["n1"].keeper
				w.places["n1"].data.linger = true
				if waits {
					if err := k.deletion.lock.Acquire(w.t.Context(), 1); err != nil {
						t.Fatal(err)
					}
				}
				w.start("n2", false)
				w.await(2, "n1", "n2")
				left := make(chan error, 1)
				go func() { left <- w.places["n2"].keeper.Leave(w.t.Context(), ChangeOptions{}) }()
				w.pass(5 * time.Second) // shorter than the timeout of a change, so that it is not retried
				if waits {
					k.deletion.release()
				}
				w.pass(time.Second)
				if v := k.State().Version(); v != 3 {
					t.Errorf("ring version = %d, want 3; the cleanup blocks the change", v)
				}
				w.await(1, "n1")
				if err := <-left; err != nil {
					t.Errorf("Leave = %v, want nil", err)
				}
			})
		})
	}
}

// record returns a version with members whose storage identities are 1, 2, 3.
func record(version uint64, cluster string, members ...string) ring.Record {
	r := ring.Record{Version: version, Cluster: cluster, Partitions: worldPartitions, Replicas: 3}
	for i, name := range members {
		r.Members = append(r.Members, ring.Member{Name: name, Storage: uint64(i + 1), Weight: 1})
	}
	return r
}

// All nodes go down together, as in a power cut.
func TestRestartedClusterIsConfirmedOnceAMajorityIsUp(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		before := w.state("n2").Cluster()
		w.stopAll()
		w.restart("n3")
		w.pass(20 * time.Second)
		s := w.state("n3")
		if s == nil || s.Confirmed || s.Cluster() != before || s.Version() != 2 {
			t.Fatalf("n3's state while alone = %+v, want unconfirmed ring 2 of cluster %s", s, before)
		}
		w.restart("n1")
		w.awaitThat("two of three serve", func() bool { return w.state("n1").Confirmed && w.state("n3").Confirmed })
		w.restart("n2")
		w.start("n4", false)
		w.await(4, "n1", "n2", "n3", "n4")
	})
}

func TestRestartKeepsTheFenceAndProgressWithoutPeers(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2")
		w.places["n1"].keeper.Acquire() // never released: the change cannot go on
		w.start("n3", false)
		w.awaitThat("n2 acknowledges", func() bool { return w.state("n2").Own().Ack == 3 })
		if err := w.places["n2"].keeper.Fence(w.t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		w.stopAll()
		w.restart("n2")
		w.pass(20 * time.Second)
		s := w.state("n2")
		if s.Version() != 3 || s.Oldest() != 2 || s.Fence != 3 || s.Own() != (Progress{Ack: 3, Sync: 3, Done: 2}) {
			t.Errorf("n2 has rings %d..%d, fence %d and progress %+v; want 2..3, 3 and {Ack:3 Sync:3 Done:2}",
				s.Oldest(), s.Version(), s.Fence, s.Own())
		}
		w.restart("n1")
		w.restart("n3")
		w.await(3, "n1", "n2", "n3")
	})
}

// Releases up to 0.13.0 may have saved a version that changes nothing, which they used as a barrier for a repair.
func TestRestartCompletesAVersionThatChangesNothing(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(w *world) (version uint64){
		"accepted": func(w *world) uint64 {
			w.founded(fourNames...)
			same := w.unchangedRecord()
			for _, name := range fourNames {
				if err := w.places[name].keeper.update(w.t.Context(), func(h *hardState) error {
					h.accept(same.Version, Ballot{Round: 1}, &same)
					return nil
				}); err != nil {
					w.t.Fatal(err)
				}
			}
			return same.Version
		},
		"decided during a rebalance": func(w *world) uint64 {
			w.stallAtN2()
			same := w.unchangedRecord()
			if err := w.places["n1"].keeper.propose(w.t.Context(), w.state("n1"), same); err != nil || len(w.state("n1").Live) != 3 {
				w.t.Fatalf("propose = %v, want nil and three live versions: %s", err, w.describe())
			}
			return same.Version
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				version := begin(w)
				w.stopAll()
				for _, name := range fourNames {
					w.restart(name)
				}
				w.await(4, fourNames...)
				if err := w.in(func(ctx context.Context) error { return w.places["n1"].keeper.SetReplicas(ctx, 2, ChangeOptions{}) }); err != nil {
					t.Fatal(err)
				}
				w.await(4, fourNames...)
				if r := w.state("n4").Ring; r.Version() != version+1 || r.Copies() != 2 {
					t.Errorf("ring %d has %d replicas, want ring %d with 2", r.Version(), r.Copies(), version+1)
				}
			})
		})
	}
}

// unchangedRecord returns the next version of n1's ring, without any change.
func (w *world) unchangedRecord() ring.Record {
	w.t.Helper()
	same, err := planner.Next(w.state("n1").Live, planner.Change{})
	if err != nil {
		w.t.Fatal(err)
	}
	return same
}

// A member that was away while the ring changed learns of it before it serves.
func TestRestartLearnsTheNewerRing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.kill("n3")
		w.start("n4", false)
		w.awaitThat("n4 is a member", func() bool { return w.state("n1").Version() == 3 })
		k := w.restart("n3")
		s, err := k.Wait(w.t.Context(), func(s *State) bool { return s.Confirmed })
		if err != nil || s.Version() != 3 {
			t.Errorf("Wait for confirmation = ring %d, %v; want ring 3", s.Version(), err)
		}
	})
}

// flaky fails the next `left` calls of SaveMeta.
type flaky struct {
	kv.Metadata
	left atomic.Int64
}

func (f *flaky) SaveMeta(ctx context.Context, name string, data []byte) error {
	if f.left.Add(-1) >= 0 {
		return errDisk
	}
	return f.Metadata.SaveMeta(ctx, name, data)
}

// unreadable fails every call of LoadMeta.
type unreadable struct{ kv.Metadata }

func (unreadable) LoadMeta(context.Context, string) ([]byte, error) { return nil, errDisk }

// A node that took a read error for an empty store would bootstrap again, so its start must fail.
func TestRestartOnAFlakyStoreDoesNotBootstrapASecondCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2")
		before := w.state("n1").Cluster()
		w.stopAll()

		p := w.places["n1"]
		k := New(p.keeper.cfg, unreadable{p.meta}, p, asker{w, p.name}, p.clock, hclog.NewNullLogger())
		if err := k.Load(w.t.Context()); !errors.Is(err, errDisk) {
			t.Fatalf("Load from an unreadable store = %v, want the store's error", err)
		}

		meta := &flaky{Metadata: p.meta}
		meta.left.Store(3)
		k = w.startOver(meta, "n1", true)
		w.pass(20 * time.Second)
		if s := k.State(); s == nil || s.Cluster() != before || len(s.Ring.Members()) != 2 {
			t.Fatalf("after the restart, want cluster %s with 2 members; got %+v", before, s)
		}

		// A restart saves nothing, so it takes a ring change to reach the failing writes.
		w.restart("n2")
		w.start("n3", false)
		w.await(3, "n1", "n2", "n3")
		if left := meta.left.Load(); left >= 0 {
			t.Errorf("n1 tried %d saves, want 3 that fail and one that succeeds", 3-left)
		}
		if got := k.State().Cluster(); got != before {
			t.Errorf("after the failed saves, n1 is in cluster %s, want %s", got, before)
		}
	})
}

// A store with an older state has broken its promises, so it does not count as a replica. It may be somebody's backup,
// so it must not be emptied.
func TestRolledBackStoreStopsTheNodeWithErrSetBack(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2")
		meta := w.places["n1"].meta
		old, err := meta.LoadMeta(w.t.Context(), savedName)
		if err != nil {
			t.Fatal(err)
		}
		w.start("n3", false)
		w.await(3, "n1", "n2", "n3")
		w.kill("n1")
		if err := meta.SaveMeta(w.t.Context(), savedName, old); err != nil {
			t.Fatal(err)
		}
		w.restart("n1")
		w.awaitThat("it ends", func() bool { return w.ended("n1") != nil })
		if err := w.ended("n1"); !errors.Is(err, ErrSetBack) || errors.Is(err, ErrRemoved) || !strings.Contains(err.Error(), "empty store") {
			t.Errorf("Run = %v, want ErrSetBack without ErrRemoved, and advice to use an empty store", err)
		}
		w.kill("n1")
		w.start("n1", false)
		w.await(3, "n1", "n2", "n3")
	})
}

// failing fails every call of SaveMeta.
type failing struct{ kv.Metadata }

var errDisk = errors.New("disk on fire")

func (failing) SaveMeta(context.Context, string, []byte) error { return errDisk }

func TestUnsavedStateIsNeitherUsedNorPublished(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start("n1", true)
		w.await(1, "n1")
		w.start("n2", false)
		w.await(2, "n1", "n2")
		w.kill("n2")
		k := w.startOver(failing{w.places["n2"].meta}, "n2", false)
		w.start("n3", false)
		w.pass(20 * time.Second)
		if s := k.State(); s.Version() != 2 || w.state("n1").Progress[w.places["n2"].storage].Ack > 2 {
			t.Errorf("n2 has ring %d, and n1 knows the progress %+v; want ring 2, and n2's Ack at most 2",
				s.Version(), w.state("n1").Progress)
		}
		vote := voteQuestion{Version: 3, Ballot: Ballot{Round: 9, Storage: 9}}
		if out, err := k.answerPrepare(w.t.Context(), vote); !errors.Is(err, errDisk) {
			t.Errorf("answerPrepare = %+v, %v; want errDisk", out.Vote, err)
		}
	})
}

// The store may be full.
func TestRestartNeedsNoWriteToTheStore(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1")
		meta := w.places["n1"].meta
		w.stopAll()
		w.startOver(failing{meta}, "n1", true)
		w.await(1, "n1")
	})
}

func newLoaded(t *testing.T, storage uint64, data []byte) (*Keeper, error) {
	t.Helper()
	store, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	if err := store.SaveMeta(t.Context(), savedName, data); err != nil {
		t.Fatal(err)
	}
	p := &place{w: &world{places: map[string]*place{}}}
	k := New(Config{Name: "n1", Storage: storage, Partitions: worldPartitions}, store, p, nil, kv.NewClock(nil), hclog.NewNullLogger())
	return k, k.Load(t.Context())
}

func TestLoadRefusesCorruptState(t *testing.T) {
	t.Parallel()
	for _, data := range []string{
		"", "{", "{}", `{"storage":"1"}`,
		`{"storage":"1","read":1,"records":[{"version":1,"cluster":"c"}]}`,
		`{"storage":"1","read":2,"records":[{"version":1,"cluster":"c","partitions":1,"replicas":1,"members":[{"name":"a","storage":"1","weight":1}]}]}`,
	} {
		if _, err := newLoaded(t, 1, []byte(data)); !errors.Is(err, kv.ErrCorrupt) {
			t.Errorf("Load of %q: %v, want ErrCorrupt", data, err)
		}
	}
}

func TestLoadRefusesADifferentPartitionCount(t *testing.T) {
	t.Parallel()
	r := record(1, "c", "n1")
	r.Partitions *= 2
	data, err := json.Marshal((&hardState{Storage: 1, Records: []ring.Record{r}, Read: 1}).clone())
	if err != nil {
		t.Fatal(err)
	}
	if k, err := newLoaded(t, 1, data); err == nil || errors.Is(err, kv.ErrCorrupt) || k.State() != nil {
		t.Errorf("Load left the state %+v with error %v; want no state, and an error other than ErrCorrupt", k.State(), err)
	}
}

// State that was saved under an abandoned storage ID does not belong to this node.
func TestLoadIgnoresAnotherIdentity(t *testing.T) {
	t.Parallel()
	h := (&hardState{Storage: 1, Records: []ring.Record{record(1, "c", "n1")}, Read: 1}).clone()
	data, err := json.Marshal(h)
	if err != nil {
		t.Fatal(err)
	}
	for storage, known := range map[uint64]bool{1: true, 2: false} {
		k, err := newLoaded(t, storage, data)
		if err != nil || (k.State() != nil) != known {
			t.Errorf("storage %d: Load left the state %+v with error %v; want no error, and a state only for storage 1",
				storage, k.State(), err)
		}
	}
}

func TestMovedReportsGainedAndLostPartitions(t *testing.T) {
	t.Parallel()
	one, two := record(1, "c", "a", "b"), record(2, "c", "a", "b", "c", "d", "e")
	one.Replicas, two.Replicas = 1, 1
	rings := made(t, one, two)
	gained, lost := moved(1, rings, rings[1:])
	if len(gained) > 0 || len(lost) == 0 || rings[0].Held(0)-len(lost) != rings[1].Held(0) {
		t.Errorf("moved for an old member = gained %v, lost %v; want only the loss of those it no longer holds", gained, lost)
	}
	if gained, lost := moved(3, rings[:1], rings); len(gained) != rings[1].Held(2) || len(lost) > 0 {
		t.Errorf("moved for a joining node = gained %v, lost %v; want all its partitions gained and none lost", gained, lost)
	}
	if gained, _ := moved(3, nil, rings); len(gained) != rings[1].Held(2) {
		t.Errorf("moved without earlier rings = gained %v, want all the node's partitions", gained)
	}
}

package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/health"
)

// witnessDelay is how long it takes until the peers of a node have saved a position that its earlier copies lack.
const witnessDelay = 4 * time.Second

// copyStore returns a snapshot of a node's store. The node may be running.
func (c *Cluster) copyStore(name string) *memorykv.Store {
	c.event("the store of %s is copied", name)
	ctx := c.t.Context()
	from := c.life(name).store
	from.mu.Lock()
	defer from.mu.Unlock()
	to, err := memorykv.New(memorykv.Options{Partitions: c.opts.Partitions, MaxBytes: c.opts.MaxMemory, Eviction: c.opts.Eviction[""]})
	errs := []error{err}
	for p := range c.opts.Partitions {
		err := from.Store.Scan(ctx, p, nil, func(e *kv.Entry) bool {
			errs = append(errs, to.Apply(ctx, []kv.Entry{*e}, nil))
			return true
		})
		errs = append(errs, err)
	}
	for record := range from.metaNames.Range {
		if data, err := from.Store.LoadMeta(ctx, record.(string)); err == nil {
			errs = append(errs, to.SaveMeta(ctx, record.(string), data))
		}
	}
	if err := errors.Join(errs...); err != nil {
		c.t.Fatalf("copy the store of %s: %v", name, err)
	}
	return to
}

// restore kills a node, and replaces its store.
func (o *operator) restore(name string, snapshot *memorykv.Store) {
	o.kill(name, false)
	o.c.event("fault: %s returns to an old copy of its store", name)
	o.restored = append(o.restored, name)
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.c.stores[name] = snapshot
}

// withOldValue runs a test on a cluster in which all replicas of the key "k" have the value "old".
func withOldValue(t *testing.T, size, replicas int, test func(*operator)) {
	t.Helper()
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := prepareOperator(t, Options{Partitions: 16, Replicas: replicas, RepairEvery: time.Hour})
		o.c.opts.forgetAfter = time.Hour
		o.found(size)
		o.write("before", 32)
		must(t, o.c.Put("n1", "k", "old", "all"))
		o.pass(witnessDelay)
		test(o)
	})
}

// expectNoOldValue reads "k" through some nodes for a while. Reads may fail.
func (o *operator) expectNoOldValue(through ...string) {
	o.t.Helper()
	for end := time.Now().Add(8 * time.Second); time.Now().Before(end); o.pass(20 * time.Millisecond) {
		for _, name := range through {
			if got, err := o.c.Get(name, "k", ""); err == nil && got != "new" {
				o.t.Fatalf("%s reads %q", name, got)
			}
		}
	}
}

// expectNewValue waits for the state OK, and checks that all replicas of "k" have the value "new".
func (o *operator) expectNewValue(members int) {
	o.t.Helper()
	o.pass(witnessDelay)
	o.expectAllKeysOn(members)
	r := o.c.Node("n1").Ring()
	for _, at := range r.Replicas(r.Partition([]byte("k"))) {
		name := r.Members()[at].Name
		if held, err := o.c.Store(name).Get(o.t.Context(), []byte("k"), nil); err != nil || string(held.Value) != "new" {
			o.t.Errorf("%s has %q, %v", name, held.Value, err)
		}
	}
}

func (o *operator) expectMention(text string) {
	o.t.Helper()
	problems := o.status("n1").Problems
	if !slices.ContainsFunc(problems, func(p health.Problem) bool { return strings.Contains(p.What, text) }) {
		o.t.Errorf("status does not say %q: %+v", text, problems)
	}
}

func TestOldCopyDoesNotOutvoteAMissingMember(t *testing.T) {
	withOldValue(t, 3, 3, func(o *operator) {
		snapshot := o.c.copyStore("n1")
		o.pass(witnessDelay)
		o.kill("n3", false)
		must(o.t, o.c.Put("n1", "k", "new", ""))
		o.kill("n2", false)
		o.restore("n1", snapshot)
		o.start("n1")
		o.start("n3")
		o.expectNoOldValue("n1", "n3")
		wantHeadline(o.t, o.c.Cluster, "n3", health.Down, "n1 lost data", "Start n2")
		o.start("n2")
		o.expectNoOldValue(three...)
		o.expectNewValue(3)
		o.expectMention("n1 started on an old copy")
	})
}

func TestRestartsDoNotHideAnOldCopyFromALateWitness(t *testing.T) {
	withOldValue(t, 3, 3, func(o *operator) {
		o.kill("n3", false)
		snapshot := o.c.copyStore("n1")
		must(o.t, o.c.Put("n1", "k", "new", ""))
		o.pass(witnessDelay)
		o.kill("n2", false)
		o.restore("n1", snapshot)
		o.start("n3")
		for range 10 {
			o.start("n1")
			o.pass(2 * time.Second)
			o.kill("n1", false)
		}
		o.start("n1")
		o.write("meanwhile", 8)
		o.start("n2")
		o.expectNewValue(3)
		o.expectMention("n2 had seen a later state")
	})
}

func TestOldCopyIsFoundWhenAPartitionHeals(t *testing.T) {
	withOldValue(t, 3, 3, func(o *operator) {
		o.kill("n3", false)
		snapshot := o.c.copyStore("n1")
		must(o.t, o.c.Put("n1", "k", "new", ""))
		o.pass(witnessDelay)
		o.restore("n1", snapshot)
		o.c.Partition([]string{"n1", "n3"}, []string{"n2"})
		o.startExited()
		o.pass(10 * time.Second)
		o.kill("n3", false)
		o.c.Heal()
		for range 100 {
			for _, name := range []string{"n1", "n2"} {
				if o.c.Put(name, "other", "v", "") == nil {
					o.t.Fatalf("%s has counted the old copy and its witness as a quorum", name)
				}
			}
			o.pass(20 * time.Millisecond)
		}
		o.start("n3")
		o.expectNewValue(3)
	})
}

func TestRestoreOfAllNodesNeedsNoOperator(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		size, replicas int
		apart          time.Duration
	}{
		{1, 1, 0}, {3, 3, 0}, {3, 3, 1500 * time.Millisecond}, {3, 3, time.Minute},
		{2, 2, witnessDelay}, {3, 1, witnessDelay}, {3, 2, witnessDelay}, {5, 3, witnessDelay},
	} {
		t.Run(fmt.Sprintf("%d nodes, %d replicas, %v apart", c.size, c.replicas, c.apart), func(t *testing.T) {
			withOldValue(t, c.size, c.replicas, func(o *operator) {
				must(o.t, o.c.Put("n1", "k", "new", "all"))
				names := o.c.Live()
				var first, second []*memorykv.Store
				for _, name := range names {
					first = append(first, o.c.copyStore(name))
					second = append(second, o.c.copyStore(name))
					o.pass(c.apart)
				}
				for _, snapshots := range [][]*memorykv.Store{first, second} {
					must(o.t, o.c.Put("n1", "k", "unwanted", "all"))
					o.pass(witnessDelay)
					for i, name := range names {
						o.restore(name, snapshots[i])
					}
					for _, i := range o.dice.Perm(c.size) {
						o.start(names[i])
						o.pass(within(o.dice, 8*time.Second))
					}
					o.expectNewValue(c.size)
				}
			})
		})
	}
}

// Only n2's copy has the write, and n2 is the last to resume. By then the others look like a healthy majority.
func TestRestoreKeepsAWriteThatOnlyAnOldCopyHas(t *testing.T) {
	withOldValue(t, 3, 3, func(o *operator) {
		oldest := o.c.copyStore("n1")
		o.c.FailStore("n3", kv.ErrFull)
		o.pass(witnessDelay)
		must(o.t, o.c.Put("n1", "k", "new", ""))
		older := o.c.copyStore("n2")
		o.pass(witnessDelay)
		o.restore("n1", oldest)
		o.restore("n2", older)
		o.kill("n3", false)
		o.c.FailStore("n3", nil)
		o.start("n1")
		o.start("n3")
		o.pass(10 * time.Second)
		o.start("n2")
		o.expectNewValue(3)
		o.expectMention("n1 and n2 continued on old copies")
	})
}

func TestRestoreKeepsKeysDeletedThatOnlyTheOldestCopyHas(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 5, Options{Partitions: 16, Grace: 2 * time.Second, RepairEvery: 5 * time.Second})
		const keys = 40
		o.write("before", keys)
		for i := range keys {
			must(t, o.c.Put("n1", fmt.Sprint("deleted", i), "v", "all"))
		}
		names := o.c.Live()
		snapshots := []*memorykv.Store{o.c.copyStore("n1")}
		for i := range keys {
			must(t, o.c.Delete("n1", fmt.Sprint("deleted", i), "all"))
		}
		o.write("between", keys)
		o.pass(time.Minute)
		for _, name := range names[1:] {
			if held := o.c.Node(name).Stats(); held.Entries != held.Keys {
				t.Fatalf("%s has not purged its tombstones: %+v", name, held)
			}
			snapshots = append(snapshots, o.c.copyStore(name))
			o.pass(witnessDelay)
		}
		for i, name := range names {
			o.restore(name, snapshots[i])
		}
		o.startExited()
		o.pass(witnessDelay)
		o.expectAllKeysOn(5)
		for i := range keys {
			if got, err := o.c.Get("n1", fmt.Sprint("deleted", i), ""); !errors.Is(err, kv.ErrNotFound) {
				t.Fatalf("deleted key %d reads %q, %v", i, got, err)
			}
		}
	})
}

func TestRolledBackMajorityWaitsForRecover(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} { // The stores are merged under new identities, or resume their former ones.
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			withOldValue(t, size, 3, func(o *operator) {
				majority := o.c.Live()[:size/2+1]
				var snapshots []*memorykv.Store
				must(o.t, o.c.Put("n1", "k", "new", "all"))
				for _, name := range majority {
					snapshots = append(snapshots, o.c.copyStore(name))
				}
				o.pass(witnessDelay)
				for i, name := range majority {
					o.restore(name, snapshots[i])
				}
				o.startExited()
				o.pass(20 * time.Second)
				for _, name := range o.c.Live() {
					wantHeadline(o.t, o.c.Cluster, name, health.Down, "Run `thunderdb recover`")
				}
				o.repair()
				o.expectNewValue(size)
			})
		})
	}
}

func TestOldCopyOfAnOnlyReplicaKeepsServing(t *testing.T) {
	withOldValue(t, 3, 1, func(o *operator) {
		snapshot := o.c.copyStore("n2")
		o.pass(witnessDelay)
		o.restore("n2", snapshot)
		o.kill("n3", false)
		o.start("n2")
		o.pass(2 * time.Second)
		must(o.t, o.c.Node("n2").Ready())
		o.start("n3")
		o.expectAllKeysOn(3)
		o.expectMention("n2 continued on an old copy")
	})
}

// n3 was unreachable when the cluster was restored, so it remembers later states of all the others.
func TestRemovedMemberDoesNotStopARestoredCluster(t *testing.T) {
	withOldValue(t, 3, 3, func(o *operator) {
		first := o.c.copyStore("n1")
		second := o.c.copyStore("n2")
		o.pass(witnessDelay)
		o.kill("n3", false)
		o.restore("n1", first)
		o.restore("n2", second)
		o.start("n1")
		o.start("n2")
		o.c.Await("the removal of n3", func() error { return o.c.Forget(o.t.Context(), "n1", "n3", false) })
		o.pass(20 * time.Second)
		o.kill("n1", false)
		o.start("n1")
		o.pass(witnessDelay)
		o.start("n3")
		for range 40 {
			o.pass(250 * time.Millisecond)
			must(o.t, o.c.Put("n1", "k", "new", ""))
		}
		o.expectNewValue(3)
	})
}

package topology

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

func TestPlanSyncsMovedPartitionsFromAMajorityOfEachOldRing(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c", "d", "e"}
	one, two, three := record(1, "c", names[:3]...), record(2, "c", names[:4]...), record(3, "c", names...)
	rings := made(t, one, two, three)
	newest := &three
	up := func(m ring.Member) bool { return m.Name != "a" }
	for self := uint64(1); self <= 5; self++ {
		at, tasks := rings[2].IndexOf(self), 0
		for _, task := range plan(self, rings, newest, up, nil) {
			tasks++
			if !rings[2].Holds(task.Partition, at) {
				t.Errorf("storage %d plans to sync partition %d, which it does not hold", self, task.Partition)
			}
			if len(task.Groups) != 2 {
				t.Fatalf("storage %d: plan has the groups %+v, want one for each older version", self, task.Groups)
			}
			for i, g := range task.Groups {
				held := 0
				if rings[i].Holds(task.Partition, rings[i].IndexOf(self)) {
					held = 1
				}
				if g.Version != uint64(i+1) || g.Need != 2-held || len(g.Members) != 3-held {
					t.Errorf("storage %d: plan has the group %+v; want version %d, Need %d and %d members", self, g, i+1, 2-held, 3-held)
				}
				for j, m := range g.Members {
					if m.Storage == self || m.Name == "a" && j != len(g.Members)-1 {
						t.Errorf("storage %d: the sources are %v; want only other nodes, with the down member last", self, g.Members)
					}
				}
			}
		}
		moved := 0
		for p := range rings[2].Partitions() { // the indexes of the members are the same in all three
			if now := rings[2].Replicas(p); rings[2].Holds(p, at) &&
				(!slices.Equal(now, rings[0].Replicas(p)) || !slices.Equal(now, rings[1].Replicas(p))) {
				moved++
			}
		}
		if tasks != moved {
			t.Errorf("storage %d: plan has %d tasks, want one for each of its %d moved partitions", self, tasks, moved)
		}
	}
	if tasks := plan(9, rings, newest, up, nil); tasks != nil {
		t.Errorf("plan for a non-member = %v, want nil", tasks)
	}
	if tasks := plan(1, made(t, record(1, "c", "a", "b"), record(2, "c", "a", "b", "c")), newest, up, nil); tasks != nil {
		t.Errorf("plan = %v, want nil because each of two replicas has every acknowledged write", tasks)
	}
	without := three
	remove(&without, 1, true)
	for _, task := range plan(5, rings, &without, up, nil) {
		for _, g := range task.Groups {
			if slices.ContainsFunc(g.Members, func(m ring.Member) bool { return m.Storage == 1 }) {
				t.Fatal("plan uses a forgotten member as a source")
			}
		}
	}
}

func TestUnmovedPartitionsSyncOnlyAfterAForcedRemoval(t *testing.T) {
	t.Parallel()
	for cluster, want := range map[string]bool{"c": false, "forced": true} {
		next := record(2, cluster, "a", "b", "c")
		tasks := plan(1, made(t, record(1, "c", "a", "b", "c"), next), &next, func(ring.Member) bool { return true }, nil)
		if len(tasks) > 0 != want {
			t.Errorf("cluster %s: plan has %d tasks; want any: %t", cluster, len(tasks), want)
		}
	}
}

func TestOnlyStayingReplicasMaySkipASync(t *testing.T) {
	t.Parallel()
	old, joined := record(1, "c", "a", "b", "c"), record(2, "c", "a", "b", "c", "d")
	for name, c := range map[string]struct {
		self uint64
		next ring.Record
		want bool
	}{
		"staying replica": {1, joined, true},
		"joining node":    {4, joined, false},
		"fewer replicas":  {1, record(2, "c", "a", "b"), false},
		"forced removal":  {1, record(2, "forced", "a", "b", "d"), false},
	} {
		tasks := plan(c.self, made(t, old, c.next), &c.next, func(ring.Member) bool { return true }, nil)
		if len(tasks) == 0 || slices.ContainsFunc(tasks, func(task Task) bool { return task.Optional != c.want }) {
			t.Errorf("%s: got %+v, want tasks with Optional=%v", name, tasks, c.want)
		}
	}
}

func TestEverySurvivorIsASourceIfAnyVersionHasLostItsQuorum(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c", "d", "e"}
	one, two, three := record(1, "c", names[:3]...), record(2, "c", names...), record(3, "forced", names...)
	two.Members = two.Members[2:]
	remove(&three, 4, true)
	remove(&three, 5, true)
	survives := func(m ring.Member) bool { return m.Storage <= 3 }
	tasks := plan(1, made(t, one, two, three), &three, survives, nil)
	if len(tasks) != worldPartitions {
		t.Fatalf("plan has %d tasks, want %d", len(tasks), worldPartitions)
	}
	if g := tasks[0].Groups[0]; g.Version != 1 || g.Need != 2 {
		t.Errorf("plan has the group %+v, want both other replicas of version 1", g)
	}
}

func TestADamagedReplicaIsNotItsOwnOnlySource(t *testing.T) {
	t.Parallel()
	next := record(2, "c", "a", "b", "c")
	isDamaged := func(partition int) bool { return partition == 5 }
	tasks := plan(1, made(t, record(1, "c", "a", "b"), next), &next, func(ring.Member) bool { return true }, isDamaged)
	if len(tasks) != 1 || tasks[0].Partition != 5 || tasks[0].Groups[0].Need != 1 {
		t.Errorf("plan = %+v, want one source for partition 5", tasks)
	}
}

func made(t *testing.T, records ...ring.Record) []*ring.Ring {
	t.Helper()
	rings, err := build(records, nil, ring.New)
	if err != nil {
		t.Fatal(err)
	}
	return rings
}

// remove takes a member out of a record.
func remove(r *ring.Record, storage uint64, forgotten bool) {
	r.Members = slices.DeleteFunc(r.Members, func(m ring.Member) bool { return m.Storage == storage })
	r.Removed = append(r.Removed, ring.Removed{Storage: storage, Forgotten: forgotten})
}

package nodetest

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// withDamage makes repairs rare, so that only the healing of a partition can have filled it.
var withDamage = Options{damages: true, Partitions: 16, RepairEvery: time.Hour}

func partitionOfKey(key string) []int {
	return []int{kv.Partition([]byte(key), withDamage.Partitions)}
}

// fillPartitions writes keys to all partitions and replicas, and returns them.
func fillPartitions(t *testing.T, c *Cluster) map[string]string {
	t.Helper()
	keys := map[string]string{}
	for i := range 200 {
		key := fmt.Sprint("k", i)
		keys[key] = "v"
		must(t, c.Put("n1", key, "v", "all"))
	}
	return keys
}

func repaired(c *Cluster, name string) error {
	if closed := c.diskOf(name).gate.Closed(); len(closed) > 0 {
		return fmt.Errorf("%s has not repaired %v", name, closed)
	}
	return nil
}

func awaitRepaired(c *Cluster, names ...string) {
	for _, name := range names {
		c.Await("the repair", func() error { return repaired(c, name) })
	}
}

// wantHeadline waits for the reports to be fresh, and checks the first problem.
func wantHeadline(t *testing.T, c *Cluster, through string, state health.State, parts ...string) {
	t.Helper()
	c.Pass(5 * time.Second)
	st, err := c.Node(through).Status(t.Context())
	must(t, err)
	if st.State != state || len(st.Problems) == 0 {
		t.Fatalf("the state is %s, want %s: %+v", st.State, state, st.Problems)
	}
	for _, part := range parts {
		if p := st.Problems[0]; !strings.Contains(p.What+". "+p.Do, part) {
			t.Errorf("the first problem does not say %q: %+v", part, p)
		}
	}
}

func TestDamagedReplicaDoesNotOutvoteAMissingOne(t *testing.T) {
	t.Parallel()
	for witness, behind := range map[string]string{"n2": "n3", "n3": "n2"} { // The repair asks either of them first.
		t.Run(behind+" is behind", func(t *testing.T) {
			t.Parallel()
			scenario(t, withDamage, func(t *testing.T, c *Cluster) {
				fillPartitions(t, c)
				c.Kill(behind)
				must(t, c.Put("n1", "k1", "new", ""))
				c.Kill(witness)
				c.Kill("n1") // It forgets its hint.
				emptied := c.damage("n1", partitionOfKey("k1"), nil)
				c.Restart("n1")
				c.Restart(behind)
				wantHeadline(t, c, behind, health.Down, "n1 has a damaged file, "+damagedFile, "6% of the keys", "Start "+witness)
				for _, name := range []string{"n1", behind} {
					if got, err := c.Get(name, "k1", ""); err == nil || errors.Is(err, kv.ErrNotFound) {
						t.Errorf("without %s, %s answers %q, %v", witness, name, got, err)
					}
				}
				if err := c.Node(behind).Recover(t.Context(), false); !errors.Is(err, node.ErrBlocked) {
					t.Errorf("recover returns %v while %s is down", err, witness)
				}
				c.Network().Cut(witness, behind, Break) // So only n1's repair can spread the write.
				c.Network().Cut(behind, witness, Break)
				c.Restart(witness)
				emptied()
				must(t, c.await(100*time.Microsecond, func() error { return repaired(c, "n1") }))
				if held, err := c.Store("n1").Get(t.Context(), []byte("k1"), nil); err != nil || string(held.Value) != "new" {
					t.Errorf("n1 votes again with %q, %v", held.Value, err)
				}
				c.Heal()
				c.AwaitSettled()
				wantHeadline(t, c, behind, health.OK, "n1 found a damaged file", "it is repaired")
			})
		})
	}
}

func TestListingsAndCountsWorkWithDamageOnEveryNode(t *testing.T) {
	t.Parallel()
	scenario(t, withDamage, func(t *testing.T, c *Cluster) {
		want := fillPartitions(t, c)
		emptied := []func(){
			c.damage("n1", []int{0, 1, 2, 3}, nil), c.damage("n2", []int{4, 5, 6, 7}, nil), c.damage("n3", []int{9, 15}, nil),
		}
		wantHeadline(t, c, "n2", health.Degraded, "n1 has a damaged file", "25% of the keys")
		for _, name := range three {
			if got, err := c.List(name); err != nil || !maps.Equal(got, want) {
				t.Errorf("%s lists %d of %d keys: %v", name, len(got), len(want), err)
			}
			if counts, err := c.Node(name).Count(t.Context()); err != nil || counts[0].Keys != int64(len(want)) || !counts[0].Agreed {
				t.Errorf("%s counts %+v of %d keys: %v", name, counts, len(want), err)
			}
		}
		for _, allow := range emptied {
			allow()
		}
		awaitRepaired(c, three...)
		must(t, c.CheckSame())
	})
}

// n1 has voted for a write, which n2 is slow to store and n3 does not get. If n1 copied the partition before that
// write ends, only n2 would have it afterwards.
func TestRepairWaitsForAWriteThatCountsTheLostVote(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	scenario(t, withDamage, func(t *testing.T, c *Cluster) {
		fillPartitions(t, c)
		key := "k0"
		for i := 1; c.Node("n2").Ring().Members()[c.Node("n2").Ring().Owner([]byte(key))].Name != "n2"; i++ {
			key = fmt.Sprint("k", i)
		}
		c.Pass(10 * time.Second) // The owner then trusts its own copy.
		c.Network().Cut("n2", "n3", Break)
		c.life("n2").store.applyTime.Store(int64(1500 * time.Millisecond))
		written := make(chan error)
		go func() { written <- c.Put("n2", key, "new", "") }()
		c.Pass(100 * time.Millisecond)
		c.damage("n1", partitionOfKey(key), nil)()
		must(t, <-written)
		awaitRepaired(c, "n1")
		c.Kill("n2")
		if got, err := c.Get("n3", key, ""); err != nil || got != "new" {
			t.Errorf("the acknowledged write reads %q, %v", got, err)
		}
	})
}

func TestRecoverAcceptsWhatIsLeftOfOnePartition(t *testing.T) {
	t.Parallel()
	scenario(t, withDamage, func(t *testing.T, c *Cluster) {
		want := fillPartitions(t, c)
		partition := partitionOfKey("k1")
		c.Kill("n3")
		must(t, c.Put("n1", "k1", "only n1 can read this", ""))
		want["k1"] = "only n1 can read this"
		c.damage("n1", partition, func(e *kv.Entry) bool { return string(e.Key) == "k1" })()
		c.damage("n2", partition, nil)()
		c.Restart("n3")
		wantHeadline(t, c, "n3", health.Down, "6% of the keys are unavailable", "Do not empty any store", "`thunderdb recover`")
		ring := c.Node("n3").Ring().Version()
		c.Await("the recovery", func() error { return c.Node("n3").Recover(t.Context(), false) })
		for key, value := range want {
			for _, name := range three {
				if got, err := c.Get(name, key, ""); err != nil || got != value {
					t.Fatalf("%s reads %s as %q, %v", name, key, got, err)
				}
			}
		}
		if now := c.Node("n3").Ring().Version(); now != ring {
			t.Errorf("the ring has changed from %d to %d", ring, now)
		}
	})
}

// The rebalance for the new disk needs both other replicas of every partition.
func TestRecoverUnblocksAReplacementBesideDamage(t *testing.T) {
	t.Parallel()
	scenario(t, withDamage, func(t *testing.T, c *Cluster) {
		want := fillPartitions(t, c)
		c.Kill("n1")
		c.damage("n2", []int{3}, nil)()
		c.Wipe("n1")
		wantHeadline(t, c, "n3", health.Down, "n2 has a damaged file", "`thunderdb recover`")
		c.Await("the recovery", func() error { return c.Node("n3").Recover(t.Context(), false) })
		c.AwaitSettled()
		if got, err := c.List("n1"); err != nil || !maps.Equal(got, want) {
			t.Errorf("%d of %d keys are left: %v", len(got), len(want), err)
		}
	})
}

// A lost entry may have ended a promise. Its replica must go on refusing older entries that only a minority has.
func TestRepairedPartitionKeepsItsPromisesAcrossARestart(t *testing.T) {
	t.Parallel()
	scenario(t, withDamage, func(t *testing.T, c *Cluster) {
		fillPartitions(t, c)
		c.Pass(time.Second)
		older := kv.Entry{Key: []byte("k1"), Value: []byte("late"), Version: kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 7}}
		c.Pass(time.Second)
		must(t, c.Put("n1", "k2", "has a higher ballot", "all"))
		c.damage("n1", partitionOfKey("k1"), nil)()
		awaitRepaired(c, "n1")
		c.Kill("n1")
		c.Restart("n1")
		c.AwaitSettled()
		c.Pass(5 * time.Second)
		c.Kill("n2")
		must(t, c.Store("n3").Apply(t.Context(), []kv.Entry{older}, nil))
		r := c.Do(t.Context(), "n3", new(readOf("k1")))
		if r.Err != nil || r.Entry.Version == older.Version {
			t.Errorf("n1 has accepted version %v without a new ballot: %v", r.Entry.Version, r.Err)
		}
	})
}

// With two replicas, no round can resolve a promise of the damaged one before its repair has completed.
func TestRepairIsNotBlockedByItsOwnPromise(t *testing.T) {
	t.Parallel()
	twoReplicas := withDamage
	twoReplicas.Replicas = 2
	scenario(t, twoReplicas, func(t *testing.T, c *Cluster) {
		fillPartitions(t, c)
		r := c.Node("n1").Ring()
		replicas := r.Replicas(partitionOfKey("k1")[0])
		owner := r.Members()[replicas[0]].Name
		other := r.Members()[replicas[1]].Name
		c.Pass(2 * time.Second) // The update then needs a prepare round.
		c.FailStore(owner, kv.ErrFull)
		c.FailStore(other, kv.ErrFull)
		update := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k1"), Value: []byte("new")}, If: &kv.Condition{MatchAny: true}}
		if reply := c.Do(t.Context(), owner, &update); reply.Err == nil {
			t.Fatal("a conditional write has succeeded on full stores")
		}
		c.damage(owner, partitionOfKey("k1"), nil)()
		c.FailStore(owner, nil)
		c.FailStore(other, nil)
		awaitRepaired(c, owner)
		if got, err := c.Get(other, "k1", ""); err != nil || got != "v" {
			t.Errorf("the key reads %q, %v", got, err)
		}
	})
}

// With two replicas, the one that stays needs no other source, unless it has lost its own copy.
func TestLeaveWaitsForTheRepairOfTheRemainingReplica(t *testing.T) {
	t.Parallel()
	scenario(t, withDamage, func(t *testing.T, c *Cluster) {
		want := fillPartitions(t, c)
		must(t, c.Leave(t.Context(), "n3"))
		c.AwaitSettled()
		emptied := c.damage("n1", []int{3}, nil)
		left := make(chan error, 1)
		go func() { left <- c.Leave(t.Context(), "n2") }()
		c.Pass(20 * time.Second)
		if len(left) > 0 {
			t.Fatalf("n2 has left with the only copy of a partition: %v", <-left)
		}
		emptied()
		must(t, <-left)
		c.AwaitSettled()
		if got, err := c.List("n1"); err != nil || !maps.Equal(got, want) {
			t.Errorf("%d of %d keys are left: %v", len(got), len(want), err)
		}
	})
}

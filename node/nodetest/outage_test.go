package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// putKeys writes keys through n1, and notes them in the ledger.
func putKeys(t *testing.T, c *Cluster, prefix, value, need string) {
	t.Helper()
	for i := range 20 {
		must(t, c.Put("n1", fmt.Sprint(prefix, i), value, need))
		c.Ledger().note(fmt.Sprint(prefix, i), value, Present)
	}
}

func deleteKeys(t *testing.T, c *Cluster, prefix string) {
	t.Helper()
	for i := range 20 {
		must(t, c.Delete("n1", fmt.Sprint(prefix, i), ""))
		c.Ledger().note(fmt.Sprint(prefix, i), "", Absent)
	}
}

// awaitNoTombstones waits until the live nodes hold nothing but live keys in their partitions.
func awaitNoTombstones(c *Cluster) {
	c.t.Helper()
	c.Await("the purge", func() error {
		for _, name := range c.Live() {
			r := c.Node(name).Ring()
			for _, e := range c.entries(name) {
				if !e.Live(time.Now().UnixMilli()) && r.Holds(r.Partition(e.Key), r.Index(name)) {
					return fmt.Errorf("%s holds a tombstone of %q", name, e.Key)
				}
			}
		}
		return nil
	})
}

func TestChurnWhileMembersAreDown(t *testing.T) {
	t.Parallel()
	for _, shape := range []struct{ nodes, replicas, down int }{{3, 3, 1}, {4, 3, 1}, {5, 5, 2}} {
		t.Run(fmt.Sprint(shape), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				opts := smallStores()
				opts.Nodes, opts.Replicas = five[:shape.nodes], shape.replicas
				c, down := New(t, opts), five[shape.nodes-shape.down:shape.nodes]
				putKeys(t, c, "gone", "old", "all")
				putKeys(t, c, "changed", "old", "all")
				for _, name := range down {
					c.Kill(name)
				}
				c.Pass(5 * time.Second)
				deleteKeys(t, c, "gone")
				putKeys(t, c, "changed", "new", "")
				putKeys(t, c, "missed", "new", "")
				missed := c.Do(t.Context(), "n1", &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("version")}})
				must(t, writeSessions(c, 16_000))
				for i := range 20 {
					wantStored(t, c, fmt.Sprint("gone", i), false)
				}
				c.Kill("n2") // the stale members are needed for a majority
				for _, name := range down {
					c.Restart(name)
				}
				must(t, errors.Join(c.CheckGone(), c.CheckSet(), writeSessions(c, 8000)))
				c.Restart("n2")
				verify(t, c)
				if got := c.Do(t.Context(), "n1", &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("version")}}); got.Entry.Version != missed.Entry.Version {
					t.Errorf("the missed write has version %v, want %v: %v", got.Entry.Version, missed.Entry.Version, got.Err)
				}
			})
		})
	}
}

// Explicit deletes leave tombstones that a volatile policy cannot evict.
func TestDeletesDoNotFillACacheWhileAMemberIsDown(t *testing.T) {
	t.Parallel()
	opts := smallStores()
	opts.Eviction = map[string]string{"": "volatile-lru"}
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		putKeys(t, c, "gone", "old", "all")
		c.Kill("n3")
		c.Pass(5 * time.Second)
		deleteKeys(t, c, "gone")
		putKeys(t, c, "kept", "v", "")
		for i := range 8000 {
			setAndDelete(t, c, fmt.Sprintf("%0200d", i))
		}
		wantStored(t, c, "gone0", false)
		c.Kill("n2")
		c.Restart("n3")
		must(t, errors.Join(c.CheckGone(), c.CheckSet()))
	})
}

// Without space pressure, the others wait for a member that may hold the only copy of a write.
func TestWriteToOneReplicaSurvivesAShortOutage(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Partitions: 1}, func(t *testing.T, c *Cluster) {
		c.Partition([]string{"n3"}, three[:2])
		c.Pass(5 * time.Second)
		must(t, c.Do(t.Context(), "n3", &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("alone")}, Blind: true, Need: 1}).Err)
		c.Kill("n3")
		c.Heal()
		setAndDelete(t, c, "k")
		c.Pass(2 * time.Minute)
		wantStored(t, c, "k", true)
		c.Restart("n3")
		awaitNoTombstones(c)
		wantStored(t, c, "alone", true)
	})
}

func TestCollectionDuringAStalledRebalance(t *testing.T) {
	t.Parallel()
	scenario(t, smallStores(), func(t *testing.T, c *Cluster) {
		putKeys(t, c, "gone", "old", "all")
		c.Kill("n3")
		c.Start("n4")
		moving(t, c)
		c.Pass(10 * time.Second)
		deleteKeys(t, c, "gone")
		putKeys(t, c, "kept", "v", "")
		must(t, writeSessions(c, 16_000))
		wantStored(t, c, "gone0", false)
		c.Restart("n3")
		c.AwaitSettled()
		verify(t, c)
	})
}

// Two full stores that each lack values of the other must still agree, and then free their tombstones.
func TestFullStoresThatDifferAreCollected(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ floors, refusesOverwrites bool }{
		"in memory": {}, "after promises": {floors: true}, "on disk": {refusesOverwrites: true}, "on disk after promises": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			opts := smallStores()
			opts.Partitions = 1
			scenario(t, opts, func(t *testing.T, c *Cluster) {
				c.Kill("n3")
				c.Stop("n1")
				c.Stop("n2")
				version := kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 1}
				for _, name := range three[:2] {
					entries := []kv.Entry{{Key: []byte(name), Value: make([]byte, 8<<10), Version: version}}
					must(t, c.Store(name).Apply(t.Context(), entries, nil))
					for i := 0; c.Store(name).Stats(0).Resident < opts.MaxMemory; i++ {
						must(t, c.Store(name).Apply(t.Context(), []kv.Entry{{Key: fmt.Appendf(nil, "%0200d", i), Version: version, Deleted: true}}, nil))
					}
					if test.floors {
						setCeiling(t, c, name)
					}
					if test.refusesOverwrites {
						c.FailStore(name, errOnlyHeadroom)
					}
					c.Restart(name)
				}
				awaitNoTombstones(c)
				wantStored(t, c, "n1", true)
				wantStored(t, c, "n2", true)
			})
		})
	}
}

// A store that silently loses values must not make the others drop theirs.
func TestMarksDoNotSpreadALoss(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Partitions: 4, Grace: 300 * time.Millisecond, RepairEvery: 2 * time.Second}, func(t *testing.T, c *Cluster) {
		putKeys(t, c, "kept", "v", "all")
		load := c.Load(LoadOptions{Writers: 1, Deletes: 0.9})
		c.Pass(2 * time.Second)
		stopLoad(t, load)
		c.Converge()
		c.Lose("n1")
		load = c.Load(LoadOptions{Writers: 1, Readers: 8, Deletes: 0.9})
		c.Pass(2 * time.Second)
		stopLoad(t, load)
		verify(t, c)
	})
}

// A node that has missed a purge must not take a missing key for an unchanged one.
func TestStaleCoordinatorNoticesAPurge(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Partitions: 1, Grace: time.Second, OutageGrace: time.Second}, func(t *testing.T, c *Cluster) {
		r := c.Node("n1").Ring()
		owner := r.Members()[r.Replicas(0)[0]].Name
		other := r.Members()[r.Replicas(0)[1]].Name
		since := time.Now().UnixMilli()
		c.Kill(owner)
		c.Pass(5 * time.Second)
		must(t, errors.Join(c.Put(other, "k", "v", ""), c.Delete(other, "k", ""), c.Put(other, "missed", "v", "")))
		awaitNoTombstones(c)
		c.FailStore(owner, kv.ErrFull) // it cannot catch up
		c.Restart(owner)
		c.Await("a read", func() error {
			got := c.Do(t.Context(), owner, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("k")}, If: &kv.Condition{Tombstones: true, Since: since}})
			if !errors.Is(got.Err, kv.ErrNotFound) {
				return fmt.Errorf("got %w", got.Err)
			}
			if got.Entry.Version.Time <= kv.Reading(since) {
				t.Errorf("the key seems unchanged since version %v", got.Entry.Version)
			}
			return nil
		})
	})
}

func TestFullStoresSaySoWhileAMemberIsDown(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		c.Kill("n3")
		c.Pass(5 * time.Second)
		c.FailStore("n1", kv.ErrFull)
		c.FailStore("n2", kv.ErrFull)
		for i := range 10 {
			if err := c.Put("n1", fmt.Sprint(i), "v", ""); !errors.Is(err, kv.ErrFull) {
				t.Errorf("with two full stores: %v", err)
			}
		}
		c.Kill("n2")
		c.Pass(5 * time.Second)
		if err := c.Put("n1", "k", "v", ""); errors.Is(err, kv.ErrFull) || !strings.Contains(fmt.Sprint(err), "are needed") {
			t.Errorf("without a majority: %v", err)
		}
	})
}

// After a flush, a replica answers for a missing key with the flush's tombstone, which is older than
// the stale value.
func TestMarkOutranksAValueAboveAFlush(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Grace: time.Second, OutageGrace: time.Second}, func(t *testing.T, c *Cluster) {
		must(t, c.Node("n1").Flush(t.Context(), 0))
		putKeys(t, c, "gone", "old", "all")
		c.Kill("n3")
		c.Pass(5 * time.Second)
		deleteKeys(t, c, "gone")
		awaitNoTombstones(c)
		c.Kill("n2")
		c.Restart("n3")
		must(t, c.CheckGone())
	})
}

// A stale replica that cannot be repaired yet must not affect reads, listings or conditions.
func TestStaleReplicaIsOutrankedBeforeItsRepair(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Grace: time.Second, OutageGrace: time.Second, RepairEvery: time.Hour}, func(t *testing.T, c *Cluster) {
		putKeys(t, c, "gone", "old", "all")
		stale := c.entries("n3")
		c.Kill("n3")
		c.Pass(5 * time.Second)
		deleteKeys(t, c, "gone")
		awaitNoTombstones(c)
		c.Kill("n2")
		c.Lose("n3") // its first repair finds nothing to discard, and cannot save a mark
		c.FailStore("n3", errNoMarks)
		c.Restart("n3")
		c.Pass(10 * time.Second)
		must(t, c.Store("n3").Apply(t.Context(), stale, nil))
		must(t, c.CheckGone())
		for _, e := range stale {
			create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: e.Key}, If: &kv.Condition{NoneMatchAny: true}}
			must(t, c.Do(t.Context(), "n3", &create).Err)
		}
	})
}

func TestValueShrinksWithOneFullStoreAndAMemberDown(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		must(t, c.Put("n1", "k", "two jobs", "all"))
		c.Kill("n3")
		c.Pass(5 * time.Second)
		c.FailStore("n2", errOnlyHeadroom)
		replace := func(value string) error {
			return c.Do(t.Context(), "n1", &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k"), Value: []byte(value)}, If: &kv.Condition{Matches: true, MatchAny: true}}).Err
		}
		must(t, replace("one job"))
		if replace("three jobs") == nil {
			t.Error("a value grew in the reserve")
		}
	})
}

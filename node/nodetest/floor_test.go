package nodetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// setCeiling makes a stopped node's store look as if it had just given a promise.
func setCeiling(t *testing.T, c *Cluster, name string) {
	t.Helper()
	must(t, kv.SaveJSON(t.Context(), c.Store(name), "ceiling", "the ceiling", kv.Reading(time.Now().UnixMilli()+250)))
}

// crashAllWith kills all nodes while only the holders have some entries, and returns these. The
// floored nodes have promised a higher ballot.
func crashAllWith(t *testing.T, c *Cluster, holders, floored []string) (entries []kv.Entry) {
	t.Helper()
	for i := range 20 {
		version := kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 7}
		entries = append(entries, kv.Entry{Key: fmt.Append(nil, "k", i), Value: []byte("v"), Version: version})
	}
	for _, name := range three {
		c.Kill(name)
	}
	for _, name := range holders {
		must(t, c.Store(name).Apply(t.Context(), entries, nil))
	}
	for _, name := range floored {
		setCeiling(t, c, name)
	}
	return entries
}

func wantEntries(t *testing.T, c *Cluster, through string, entries []kv.Entry, sameVersion bool) {
	t.Helper()
	for _, e := range entries {
		r := c.Do(t.Context(), through, new(readOf(string(e.Key))))
		if r.Err != nil || string(r.Entry.Value) != string(e.Value) || (r.Entry.Version == e.Version) != sameVersion {
			t.Fatalf("%s had version %v, and is now %q of version %v: %v", e.Key, e.Version, r.Entry.Value, r.Entry.Version, r.Err)
		}
	}
}

func TestRepairPassesFloorsOnlyWithAMajority(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		holders, floored []string
		sameVersion      bool
	}{
		"a majority holds it":            {[]string{"n1", "n3"}, three, true},
		"a majority can be given it":     {[]string{"n3"}, []string{"n2", "n3"}, true},
		"floors keep it from a majority": {[]string{"n3"}, three, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{RepairEvery: 5 * time.Second}, func(t *testing.T, c *Cluster) {
				entries := crashAllWith(t, c, test.holders, test.floored)
				c.Restart("n1")
				c.Restart("n2")
				c.Pass(12 * time.Second) // they repair each other, and cannot know what n3 holds
				c.Restart("n3")
				c.AwaitSettled()
				c.Converge()
				wantEntries(t, c, "n2", entries, test.sameVersion)
			})
		})
	}
}

// Without the other holder, a read cannot tell whether the entry was acknowledged.
func TestReadRestampsWhatAFloorKeepsFromAMajority(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		entries := crashAllWith(t, c, []string{"n1", "n3"}, three)
		c.Restart("n1")
		c.Restart("n2")
		c.Pass(10 * time.Second)
		began := time.Now()
		wantEntries(t, c, "n2", entries, false)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the reads took %v, although no write was in progress", took)
		}
	})
}

// The floor is so high that it refuses current writes, and anti-entropy is not due.
func TestHintsPassFloors(t *testing.T) {
	t.Parallel()
	scenario(t, Options{RepairEvery: time.Hour}, func(t *testing.T, c *Cluster) {
		c.Pass(2 * time.Second)
		c.Kill("n2")
		must(t, kv.SaveJSON(t.Context(), c.Store("n2"), "ceiling", "the ceiling", kv.Reading(time.Now().Add(time.Hour).UnixMilli())))
		c.Restart("n2")
		c.AwaitSettled()
		c.Pass(10 * time.Second)
		put := setTo(ownedBy(c, "n1", 1)[0], "v")
		put.Version = c.Do(t.Context(), "n1", new(put)).Entry.Version
		c.Pass(2 * time.Second)
		must(t, c.CheckSame())
		wantEntries(t, c, "n2", []kv.Entry{put.Entry}, true)
	})
}

func TestWritesJustAfterACrashPassTheFloor(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Functions: counting}, func(t *testing.T, c *Cluster) {
		c.Pass(2 * time.Second)
		var entries []kv.Entry
		for i, key := range ownedBy(c, "n1", 20) {
			if i == 10 {
				c.Kill("n2")
			}
			r := c.Do(t.Context(), "n1", new(increment(key)))
			must(t, r.Err)
			entries = append(entries, kv.Entry{Key: []byte(key), Value: []byte("1"), Version: r.Entry.Version})
		}
		c.Restart("n2")
		c.Pass(3 * time.Second)
		must(t, c.CheckSame())
		wantEntries(t, c, "n2", entries, true)
	})
}

// With one replica no majority can vouch for an entry, so a floor would change every version.
func TestGainedPartitionsHaveNoFloor(t *testing.T) {
	t.Parallel()
	for _, crash := range []bool{false, true} {
		t.Run(fmt.Sprint("crash during the transfer: ", crash), func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{Replicas: 2, TransferRate: 20 << 10}, func(t *testing.T, c *Cluster) {
				var entries []kv.Entry
				for _, key := range ownedBy(c, "n3", 100) {
					put := setTo(key, fmt.Sprintf("%1000s", key))
					put.Version = c.Do(t.Context(), "n3", new(put)).Entry.Version
					entries = append(entries, put.Entry)
				}
				restart := func() {
					c.Kill("n1")
					setCeiling(t, c, "n1")
					c.Restart("n1")
				}
				restart()
				c.AwaitSettled()
				must(t, c.Node("n2").SetReplicas(t.Context(), 1, node.ChangeOptions{})) // n1 loses these keys, and then gains them again
				c.AwaitSettled()
				must(t, c.Node("n2").SetReplicas(t.Context(), 2, node.ChangeOptions{}))
				moving(t, c)
				if crash {
					c.Pass(300 * time.Millisecond)
					restart()
				}
				c.AwaitSettled()
				c.Converge()
				wantEntries(t, c, "n1", entries, true)
			})
		})
	}
}

// A node gets no floor for a partition that it is gaining, so it must save each promise.
func TestPromisesForIncomingPartitionsAreListed(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Functions: counting, TransferRate: 1 << 10}, func(t *testing.T, c *Cluster) {
		for i := range 50 {
			must(t, c.Put("n1", fmt.Sprint(i), fmt.Sprintf("%1000d", i), ""))
		}
		c.Start("n4")
		moving(t, c)
		c.Pass(2 * time.Second)
		for i := range 20 {
			must(t, c.Do(t.Context(), "n1", new(increment(fmt.Sprint("counter", i)))).Err)
		}
		for name, want := range map[string]string{"n1": "ceiling", "n4": "promises"} {
			saved := slices.DeleteFunc([]string{"ceiling", "promises"}, func(record string) bool {
				_, err := c.Store(name).LoadMeta(t.Context(), record)
				return err != nil
			})
			if !slices.Equal(saved, []string{want}) {
				t.Errorf("%s has saved %v, want %s", name, saved, want)
			}
		}
	})
}

func TestRestoredVersionsMustExceedTheFloors(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		below := crashAllWith(t, c, nil, []string{"n2", "n3"})
		for _, name := range three {
			c.Restart(name)
		}
		c.AwaitSettled()
		c.Pass(5 * time.Second)
		above := []kv.Entry{{Key: []byte("above"), Value: []byte("v"), Version: kv.Version{Time: kv.Reading(time.Now().UnixMilli() - 3000), Node: 7}}}
		load := c.Node("n1").Load(t.Context(), func(f node.Failure) { t.Error(f.Err) })
		for _, e := range slices.Concat(below, above) {
			must(t, load.Add(node.Record{Key: e.Key, Value: e.Value, Version: e.Version, Create: true}))
		}
		must(t, load.Close())
		wantEntries(t, c, "n1", below, false)
		wantEntries(t, c, "n1", above, true)
	})
}

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// loadMissing stores the value "restored" under the keys that do not exist, as a restore does. It returns the first failure.
func loadMissing(c *Cluster, through string, keys ...string) error {
	return loadAs(c, through, node.Record{Create: true}, keys...)
}

// loadAs loads the value "restored" under keys, with the other fields of record. It returns the first failure.
func loadAs(c *Cluster, through string, record node.Record, keys ...string) error {
	var failure error
	var once sync.Once
	load := c.Node(through).Load(c.t.Context(), func(f node.Failure) { once.Do(func() { failure = f.Err }) })
	var err error
	record.Value = []byte("restored")
	for _, key := range keys {
		record.Key = []byte(key)
		err = errors.Join(err, load.Add(record))
	}
	err = errors.Join(err, load.Close())
	return errors.Join(err, failure)
}

// withVersionOfAge returns a record that asks to keep a version.
func withVersionOfAge(age time.Duration) node.Record {
	return node.Record{Create: true, Version: kv.Version{Time: kv.Reading(time.Now().Add(-age).UnixMilli()), Node: 7}}
}

// A client's write waits in a stalled store, so the load does not see it.
func TestCreatingLoadKeepsAStalledWrite(t *testing.T) {
	t.Parallel()
	const stall = 1250 * time.Millisecond
	for name, newRecord := range map[string]func() node.Record{
		"new version":      func() node.Record { return node.Record{Create: true} },
		"kept version":     func() node.Record { return withVersionOfAge(2 * time.Second) },
		"unusable version": func() node.Record { return withVersionOfAge(-time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{}, func(t *testing.T, c *Cluster) {
				key, substitute, third := withTwoCoordinators(c)
				c.Network().Transit("n2", third, Transit{Delay: 30 * time.Millisecond})
				c.Pass(time.Second)
				c.Hang(third, false)
				var others sync.WaitGroup
				others.Go(func() {
					c.Pass(stall)
					c.Unhang(third)
				})
				others.Go(func() {
					c.Pass(stall - 50*time.Millisecond)
					record := newRecord()
					if !record.Version.IsZero() { // A load would first announce old versions, and wait for the stalled store.
						create := opkind.NewCreate(kv.Entry{Key: []byte(key), Value: []byte("restored"), Version: record.Version})
						c.DoAll(t.Context(), "n2", []kv.Op{create})
					}
					if err := loadAs(c, "n2", record, key); err != nil {
						t.Error(err)
					}
				})
				write := opkind.NewBlind(kv.Put, kv.Entry{Key: []byte(key), Value: []byte("newer")})
				reply := c.Do(t.Context(), substitute, &write)
				others.Wait()
				must(t, reply.Err)
				if got, err := c.Get("n2", key, ""); got != "newer" {
					t.Errorf("got %q, %v, want the acknowledged write", got, err)
				}
			})
		})
	}
}

func TestLoadStoresEveryRecordThroughFaults(t *testing.T) {
	t.Parallel()
	modes := map[string]func() node.Record{
		"missing keys":  func() node.Record { return node.Record{Create: true} },
		"kept versions": func() node.Record { return withVersionOfAge(2 * time.Second) },
		"overwrite":     func() node.Record { return node.Record{} },
	}
	for name, disturb := range map[string]func(c *Cluster, dice *rand.Rand){
		"join and leave": faults["join and leave"],
		"one store is full": func(c *Cluster, _ *rand.Rand) {
			c.FailStore("n3", kv.ErrFull)
			c.Pass(time.Second)
			c.FailStore("n3", nil)
		},
		"crash": func(c *Cluster, dice *rand.Rand) {
			c.Kill("n3")
			c.Pass(within(dice, 2*time.Second))
			c.Restart("n3")
		},
		"pause": func(c *Cluster, dice *rand.Rand) {
			c.Pause("n3")
			c.Pass(within(dice, 8*time.Second))
			c.Resume("n3")
		},
	} {
		for mode, newRecord := range modes {
			t.Run(name+"/"+mode, func(t *testing.T) {
				t.Parallel()
				scenario(t, Options{}, func(t *testing.T, c *Cluster) { checkLoadsDuring(t, c, newRecord, disturb) })
			})
		}
	}
}

// checkLoadsDuring runs one load after the other through n1, so that a fault meets records in flight.
func checkLoadsDuring(t *testing.T, c *Cluster, newRecord func() node.Record, disturb func(*Cluster, *rand.Rand)) {
	c.Network().TransitAll(Transit{Delay: 5 * time.Millisecond, Jitter: 5 * time.Millisecond})
	loaded := 0
	loaders := c.newClients(nil, time.Millisecond)
	loaders.start(loaders.dice(0), func(context.Context) {
		keys := make([]string, 8)
		for i := range keys {
			keys[i] = fmt.Sprint("key", loaded)
			loaded++
		}
		if err := loadAs(c, "n1", newRecord(), keys...); err != nil {
			t.Error(err)
		}
	})
	dice := loaders.dice(1)
	c.Pass(within(dice, 200*time.Millisecond))
	disturb(c, dice)
	loaders.stop()
	c.Converge()
	if stored, err := c.List("n2"); loaded == 0 || len(stored) != loaded {
		t.Errorf("%d of %d records are stored: %v", len(stored), loaded, err)
	}
}

func TestCreatingLoadLeavesNoPromisesOnAFullReplica(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		c.FailStore("n3", kv.ErrFull)
		var keys []string
		for _, owner := range three {
			owned := ownedBy(c, owner, 10)
			must(t, c.Put(owner, owned[0], "shows the owner that n3 is full", ""))
			keys = append(keys, owned[1:]...)
		}
		c.Pass(10 * time.Millisecond)
		must(t, loadMissing(c, "n1", keys...))
		if since := c.Node("n3").Upkeep().OldestPromise; !since.IsZero() {
			t.Errorf("n3 has kept a promise since %v", since)
		}

		c.FailStore("n3", nil) // It still counts as low on space, but now the quorum needs it.
		c.Pause("n2")
		began := time.Now()
		must(t, loadMissing(c, "n1", ownedBy(c, "n1", 11)[10]))
		if took := time.Since(began); took > 1500*time.Millisecond {
			t.Errorf("the load has waited %v for a paused replica", took)
		}
		c.Resume("n2")
	})
}

// Only one replica of the quorum has the key, so a conditional write would give it a new version.
func TestCreatingLoadKeepsTheVersionOfAnExistingKey(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		key, substitute, third := withTwoCoordinators(c)
		write := setTo(key, "existing")
		written := c.Do(t.Context(), substitute, &write)
		must(t, written.Err)
		must(t, loadMissing(c, "n2", key))
		read := readOf(key)
		if got := c.Do(t.Context(), third, &read); got.Entry.Version != written.Entry.Version {
			t.Errorf("the version is %v (%v), want %v", got.Entry.Version, got.Err, written.Entry.Version)
		}
	})
}

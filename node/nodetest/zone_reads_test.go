package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

const zonedValueSize = 30_000

// zonedCluster has six nodes in three zones. n1 shares its zone with n4, which holds the keys that n1 lacks.
type zonedCluster struct {
	*Cluster
	gets []kv.Op // of keys that n1 lacks
}

func zonedScenario(t *testing.T, run func(t *testing.T, c *zonedCluster)) {
	t.Helper()
	Bubble(t, func(t *testing.T) {
		c := &zonedCluster{Cluster: New(t, Options{Transit: &Transit{Delay: 100 * time.Microsecond}, RepairEvery: time.Hour})}
		for i := 1; i <= 6; i++ {
			name := fmt.Sprint("n", i)
			c.machines.Store(name, machine{zone: fmt.Sprint("z", i%3)})
			c.Start(name)
		}
		c.AwaitSettled()
		r := c.Node("n1").Ring()
		isN1 := func(at int) bool { return r.Members()[at].Name == "n1" }
		for i := 0; len(c.gets) < 30; i++ {
			key := fmt.Sprint("k", i)
			if !slices.ContainsFunc(r.Replicas(r.Partition([]byte(key))), isN1) {
				must(t, c.Put("n1", key, strings.Repeat("x", zonedValueSize), "all"))
				c.gets = append(c.gets, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}})
			}
		}
		c.Pass(5 * time.Second)
		run(t, c)
	})
}

// read runs operations through n1, and checks the values that it reads.
func (c *zonedCluster) read(ops []kv.Op) {
	c.t.Helper()
	for i, reply := range c.DoAll(c.t.Context(), "n1", ops) {
		if reply.Err != nil || ops[i].Verb == kv.Get && len(reply.Entry.Value) != zonedValueSize {
			c.t.Fatalf("%s: got %d bytes and %v", ops[i].Key, len(reply.Entry.Value), reply.Err)
		}
	}
}

// expectFromOtherZones checks how many copies of the values the other zones send during each kind of read.
func (c *zonedCluster) expectFromOtherZones(least, most float64) {
	c.t.Helper()
	for _, kind := range []struct {
		name string
		read func()
	}{
		{"forwarded reads", func() {
			for _, get := range c.gets {
				mustDo(c.Cluster, "n1", get)
			}
		}},
		{"direct reads", func() { c.read(c.gets) }},
		{"reads beside a write", func() { c.read(append(slices.Clone(c.gets), setTo("other", "1"))) }},
	} {
		if got := c.copiesFromOtherZones(kind.read); got < least || got > most {
			c.t.Errorf("%s: other zones sent %.2f copies of the values, want %v to %v", kind.name, got, least, most)
		}
	}
}

func (c *zonedCluster) copiesFromOtherZones(read func()) float64 {
	sent := func() (bytes int) {
		for _, name := range []string{"n2", "n3", "n5", "n6"} {
			bytes += c.Network().sim.SentBy(name)
		}
		return bytes
	}
	before := sent()
	read()
	return float64(sent()-before) / float64(len(c.gets)*zonedValueSize)
}

func TestReadsTakeValuesFromTheirOwnZone(t *testing.T) {
	t.Parallel()
	zonedScenario(t, func(t *testing.T, c *zonedCluster) {
		c.expectFromOtherZones(0, 0.05)
	})
}

func TestReadsLeaveTheirZoneForABetterReplica(t *testing.T) {
	t.Parallel()
	for name, impair := range map[string]func(*zonedCluster){
		"far": func(c *zonedCluster) {
			c.Network().Transit("n1", "n4", Transit{Delay: 5 * time.Millisecond})
			c.Pass(35 * time.Second)
		},
		"paused": func(c *zonedCluster) {
			c.Pause("n4")
			c.t.Cleanup(func() { c.Resume("n4") })
			c.Pass(1500 * time.Millisecond)
		},
		"slow": func(c *zonedCluster) {
			addedLatency.inject(c.Cluster, "n4")
			c.Pass(slowWithin)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			zonedScenario(t, func(t *testing.T, c *zonedCluster) {
				impair(c)
				c.expectFromOtherZones(0.95, 2)
				began := time.Now()
				c.read(c.gets)
				mustDo(c.Cluster, "n1", c.gets[0])
				if took := time.Since(began); took > 4*time.Millisecond {
					t.Errorf("two reads took %v, so they waited for n4", took)
				}
			})
		})
	}
}

func TestOverdueReplicaGetsNoMoreReadsForItsZone(t *testing.T) {
	t.Parallel()
	zonedScenario(t, func(t *testing.T, c *zonedCluster) {
		c.hangValues("n4")
		defer c.Unhang("n4")
		c.read(c.gets) // It waits for n4 in vain.
		r := c.Node("n1").Ring()
		gets := slices.DeleteFunc(c.gets, func(get kv.Op) bool { return r.Members()[r.Owner(get.Key)].Name == "n4" })
		began := time.Now()
		for _, get := range gets {
			c.read([]kv.Op{get})
		}
		if took := time.Since(began); len(gets) == 0 || took > 25*time.Millisecond {
			t.Errorf("%d reads of keys that n4 does not own took %v, want some that do not wait for it", len(gets), took)
		}
	})
}

func TestSlowDiskInTheZoneDelaysFewSingleReads(t *testing.T) {
	t.Parallel()
	zonedScenario(t, func(t *testing.T, c *zonedCluster) {
		r := c.Node("n1").Ring()
		others := slices.DeleteFunc(slices.Clone(c.gets), func(get kv.Op) bool { return r.Members()[r.Owner(get.Key)].Name == "n4" })
		late := 0
		for _, get := range others {
			c.hangValues("n4")
			time.AfterFunc(50*time.Millisecond, func() { c.Unhang("n4") }) // too soon for it to be overdue
			began := time.Now()
			mustDo(c.Cluster, "n1", get)
			if time.Since(began) > 25*time.Millisecond {
				late++
			}
			c.Pass(60 * time.Millisecond)
		}
		if late != 1 {
			t.Errorf("%d of %d reads of keys that n4 does not own waited for it, want only the first", late, len(others))
		}
		for _, get := range c.gets {
			mustDo(c.Cluster, "n1", get)
		}
		c.expectFromOtherZones(0, 0.05)
	})
}

package nodetest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// disputedKey is the key on which the sources of a copy disagree.
const disputedKey = "k1"

// disputedReplicas returns the replicas of disputedKey, its owner first.
func disputedReplicas(c *Cluster) (names []string) {
	r := c.Node("n1").Ring()
	for _, at := range r.Replicas(r.Partition([]byte(disputedKey))) {
		names = append(names, r.Members()[at].Name)
	}
	return names
}

// entryBelowCeilings returns a new entry of disputedKey that its replicas refuse once they have restarted.
func entryBelowCeilings(t *testing.T, c *Cluster) kv.Entry {
	t.Helper()
	c.Pass(time.Second)
	version := kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 7}
	c.Pass(time.Second)
	for i := range 50 { // Every node gives some promises.
		barrier := kv.Op{Verb: kv.Barrier, Entry: kv.Entry{Key: fmt.Append(nil, "k1", i)}}
		must(t, c.Do(t.Context(), "n1", &barrier).Err)
	}
	return kv.Entry{Key: []byte(disputedKey), Value: []byte("new"), Version: version}
}

// restartWithEntry restarts nodes, and gives an entry only to the last of them.
func restartWithEntry(t *testing.T, c *Cluster, names []string, e kv.Entry) {
	t.Helper()
	for _, name := range names {
		c.Kill(name)
	}
	must(t, c.Store(names[len(names)-1]).Apply(t.Context(), []kv.Entry{e}, nil))
	for _, name := range names {
		c.Restart(name)
	}
}

// keepPreparing retries a Paxos round on disputedKey through some nodes, until stop is called.
func keepPreparing(t *testing.T, c *Cluster, names []string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, name := range names {
		clients.Go(func() {
			for ctx.Err() == nil {
				c.Do(ctx, name, &kv.Op{Verb: kv.Barrier, Entry: kv.Entry{Key: []byte(disputedKey)}})
				c.Pass(50 * time.Millisecond)
			}
		})
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

func wantDisputedValue(t *testing.T, c *Cluster, want string) {
	t.Helper()
	for _, name := range c.Live() {
		if got, err := c.Get(name, disputedKey, ""); err != nil || got != want {
			t.Errorf("%s reads %q, %v, want %q", name, got, err, want)
		}
	}
}

func withNodes(count, replicas int) Options {
	opts := withDamage
	opts.Replicas = replicas
	opts.Patience = 25 * time.Second // No promise becomes overdue in that time.
	for i := range count {
		opts.Nodes = append(opts.Nodes, fmt.Sprint("n", i+1))
	}
	return opts
}

// One source has an entry that the damaged replicas may have acknowledged, and all floors refuse it. The rewrite
// that ends this has no majority without the damaged replicas.
func TestRepairEndsWithoutAMajorityOfIntactReplicas(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]struct {
		from, to, damaged int
		wiped             bool
	}{
		"three become two":         {from: 3, to: 2, damaged: 1},
		"three become one":         {from: 3, to: 1, damaged: 1},
		"five become two":          {from: 5, to: 2, damaged: 2},
		"two of four":              {from: 4, to: 4, damaged: 2},
		"one of four is also lost": {from: 4, to: 4, damaged: 1, wiped: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				c := New(t, withNodes(change.from, change.from))
				fillPartitions(t, c)
				entry := entryBelowCeilings(t, c)
				replicas := disputedReplicas(c)
				victims := replicas[:change.damaged]
				sources := replicas[change.damaged:]
				var emptied []func()
				for _, name := range victims {
					emptied = append(emptied, c.damage(name, partitionOfKey(disputedKey), nil))
				}
				must(t, c.Node("n1").SetReplicas(t.Context(), change.to, node.ChangeOptions{}))
				if change.wiped {
					c.Kill(sources[0])
					c.Wipe(sources[0])
					sources = sources[1:]
					c.Pass(5 * time.Second)
				}
				restartWithEntry(t, c, sources, entry)
				c.Pass(3 * time.Second)
				for _, allow := range emptied {
					allow()
				}
				awaitRepaired(c, victims...)
				c.AwaitSettled()
				wantDisputedValue(t, c, "new")
			})
		})
	}
}

// Saving a promise takes longer than the clients pause, so each of their prepare rounds could overtake the rewrite.
func TestFailingWritersDoNotStarveARepair(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	Bubble(t, func(t *testing.T) {
		c := New(t, withNodes(3, 3))
		fillPartitions(t, c)
		entry := entryBelowCeilings(t, c)
		replicas := disputedReplicas(c)
		emptied := c.damage(replicas[0], partitionOfKey(disputedKey), nil)
		must(t, c.Node("n1").SetReplicas(t.Context(), 2, node.ChangeOptions{}))
		restartWithEntry(t, c, replicas[1:], entry)
		c.Pass(3 * time.Second)
		c.saveTime.Store(int64(400 * time.Millisecond))
		stop := keepPreparing(t, c, replicas)
		defer stop()
		emptied()
		awaitRepaired(c, replicas[0])
		stop()
		c.AwaitSettled()
		wantDisputedValue(t, c, "new")
	})
}

// Two of four replicas are lost, so only the survivors' rewrite can end the promises that block the rebuild.
func TestFailingWritersDoNotStarveARebuild(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	opts := withNodes(6, 4)
	opts.Patience = time.Minute
	Bubble(t, func(t *testing.T) {
		c := New(t, opts)
		fillPartitions(t, c)
		entry := entryBelowCeilings(t, c)
		replicas := disputedReplicas(c)
		lost := slices.DeleteFunc(slices.Clone(replicas), func(name string) bool { return name == "n1" })[:2]
		survivors := slices.DeleteFunc(replicas, func(name string) bool { return slices.Contains(lost, name) })
		for _, name := range lost {
			c.Kill(name)
		}
		restartWithEntry(t, c, survivors, entry)
		c.Pass(3 * time.Second)
		c.saveTime.Store(int64(400 * time.Millisecond))
		stop := keepPreparing(t, c, survivors)
		defer stop()
		for _, name := range lost {
			c.Wipe(name)
		}
		c.AwaitSettled()
		stop()
		wantDisputedValue(t, c, "new")
	})
}

package nodetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/recovery"
)

// becomeLevel0 stops the nodes, and makes their stores those of a release without namespaces. It returns the pairs of
// legacy keys that it has added to them. Each key is its own value.
func becomeLevel0(t *testing.T, c *Cluster, pairs int) (keys [][]byte) {
	t.Helper()
	for i := range pairs {
		likeDatabase1 := namespace.ID(1).Key(fmt.Appendf(nil, "k%d", i))
		keys = append(keys, likeDatabase1, namespace.ID(0).Key(likeDatabase1))
	}
	var entries []kv.Entry
	version := kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 1}
	for _, key := range keys {
		entries = append(entries, kv.Entry{Key: key, Value: key, Version: version})
	}
	for _, name := range three {
		c.Kill(name)
	}
	for _, name := range three {
		store := c.Store(name)
		must(t, store.Apply(t.Context(), slices.Clone(entries), make([]kv.Applied, len(entries))))
		var id recovery.Identity
		_, err := kv.LoadJSON(t.Context(), store, "identity", "the identity", &id)
		must(t, err)
		must(t, kv.SaveJSON(t.Context(), store, "identity", "the identity", recovery.Identity{Node: name, Storage: id.Storage}))
	}
	return keys
}

// checkMigrated returns an error unless a node serves the legacy keys in database 0, and none in database 1. It fails
// the test for a wrong answer.
func checkMigrated(t *testing.T, c *Cluster, name string, keys [][]byte) error {
	t.Helper()
	for _, key := range keys {
		reply := c.Do(t.Context(), name, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: namespace.ID(0).Key(key)}})
		if errors.Is(reply.Err, kv.ErrNotFound) || reply.Err == nil && string(reply.Entry.Value) != string(key) {
			t.Fatalf("%s has %q for %q: %v", name, reply.Entry.Value, key, reply.Err)
		}
		if reply.Err != nil {
			return reply.Err
		}
	}
	reply := c.Do(t.Context(), name, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: keys[0]}})
	if reply.Err == nil {
		t.Fatalf("%s has a legacy key in database 1", name)
	}
	return nil
}

func TestOlderStoresAreMigratedByAMajorityThroughCrashes(t *testing.T) {
	t.Parallel()
	slow := Transit{Delay: 2 * time.Millisecond, Jitter: 2 * time.Millisecond} // The move takes about a second.
	scenario(t, Options{Transit: &slow}, func(t *testing.T, c *Cluster) {
		keys := becomeLevel0(t, c, 20)
		c.Start("n1")
		c.Pass(10 * time.Second)
		if err := c.Put("n1", "plain", "value", "one"); !errors.Is(err, node.ErrNotReady) {
			t.Errorf("a write to one member of three: %v, want ErrNotReady", err)
		}

		random := rand.New(rand.NewPCG(c.Seed(), 0))
		majority := []string{"n1", "n2"}
		c.Start("n2")
		for range 8 {
			c.Pass(time.Duration(random.IntN(1200)) * time.Millisecond)
			_ = checkMigrated(t, c, majority[random.IntN(2)], keys) // It may not be ready.
			victim := majority[random.IntN(2)]
			c.Kill(victim)
			c.Start(victim)
		}
		for _, name := range majority {
			c.Await("the keys on "+name, func() error { return checkMigrated(t, c, name, keys) })
		}

		// The last member must not take a client's key for one of those that it still has.
		ofClient := kv.Entry{Key: keys[2], Value: []byte("in database 1")}
		c.Await("a write", func() error { return c.Do(t.Context(), "n1", &kv.Op{Verb: kv.Put, Entry: ofClient}).Err })
		c.Kill("n1")
		c.Start("n3")
		c.Await("the keys on n3", func() error { return checkMigrated(t, c, "n3", keys) })
		reply := c.Do(t.Context(), "n3", &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: ofClient.Key}})
		if string(reply.Entry.Value) != string(ofClient.Value) {
			t.Errorf("the client's key is %q: %v", reply.Entry.Value, reply.Err)
		}
		c.Start("n1")
		c.Converge()
	})
}

func TestOlderStoreOfAMinorityIsMigratedOnceTheOthersAreForgotten(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		keys := becomeLevel0(t, c, 20)
		c.Start("n1")
		c.Pass(10 * time.Second)
		must(t, c.Forget(t.Context(), "n1", "n2", true)) // That removes all members that are down.
		c.Await("the keys", func() error { return checkMigrated(t, c, "n1", keys) })
	})
}

// Clients must get at the data, if only to delete some.
func TestFullOlderStoresAreMigrated(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		must(t, c.Put("n1", "plain", "value", "all"))
		becomeLevel0(t, c, 0)
		for _, name := range three {
			c.FailStore(name, errOnlyHeadroom)
			c.Start(name)
		}
		c.Await("the key", func() error {
			_, err := c.Get("n2", "plain", "quorum")
			return err
		})
	})
}

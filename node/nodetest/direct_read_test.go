package nodetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// keysElsewhere returns keys of which a node is no replica.
func (c *txnCluster) keysElsewhere(name string, count int) (keys []string) {
	for i := 0; len(keys) < count; i++ {
		if key := fmt.Sprint("k", i); !slices.Contains(c.process(name).Substrate.Replicas([]byte(key)), name) {
			keys = append(keys, key)
		}
	}
	return keys
}

// expectRoundTrips checks a command's reply, and that the fastest of a few calls takes that many round trips.
func (c *txnCluster) expectRoundTrips(roundTrips int, want, through string, args ...string) {
	c.t.Helper()
	fastest := time.Hour
	for range 3 {
		began := time.Now()
		c.expect(want, through, args...)
		fastest = min(fastest, time.Since(began))
	}
	if int(fastest/zoneRoundTrip) != roundTrips {
		c.t.Errorf("%q took %v, want %d round trips", args, fastest, roundTrips)
	}
}

func TestDirectReadsTakeTwoRoundTripsAndNoticeRemovedKeys(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{Nodes: five, Grace: 2 * time.Second}, func(t *testing.T, c *txnCluster) {
		keys := c.keysElsewhere("n1", 3)
		layer := c.process("n1").layer
		missing := []kv.Op{opkind.NewRead([]byte(keys[0]), true), opkind.NewRead([]byte(keys[1]), true)}
		purge := func() {
			c.expect("1", "n2", "DEL", keys[0])
			c.Await("the purge", func() error {
				for _, name := range five {
					if _, err := c.Store(name).Get(t.Context(), []byte(keys[0]), nil); err == nil {
						return fmt.Errorf("%s has an entry", name)
					}
				}
				return nil
			})
		}
		flush := func() { must(t, c.Node("n2").Flush(t.Context(), 0)) }
		for i, remove := range []func(){purge, flush, purge} {
			c.expect("OK", "n2", "SET", keys[2], "v")
			c.expectRoundTrips(2, "[nil nil v]", "n1", "MGET", keys[0], keys[1], keys[2])
			replies := layer.ReadStored(t.Context(), missing)
			if forwarded := layer.ReadStored(t.Context(), missing[:1]); forwarded[0].Entry.Version != replies[0].Entry.Version {
				t.Errorf("got the version %v, and %v from a coordinator", replies[0].Entry.Version, forwarded[0].Entry.Version)
			}
			c.expect("OK", "n2", "SET", keys[0], "v")
			remove()
			if layer.ValidateReads(t.Context(), missing, replies) {
				t.Errorf("after removal %d, the key counts as unchanged", i)
			}
		}
	})
}

func TestDirectReadLeavesDifferencesAndFailuresToACoordinator(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		keys := c.keysElsewhere("n1", 2)
		owner := c.process("n1").Substrate.Replicas([]byte(keys[0]))[0]
		must(t, c.Put("n1", keys[0], "v", "all"))
		c.Lose(owner)
		c.expect("[v nil v]", "n1", "MGET", keys[0], keys[1], keys[0])
		c.Pause(owner)
		c.expectRoundTrips(2, "[v nil]", "n1", "MGET", keys[0], keys[1])
		c.Resume(owner)
	})
}

func TestReadIsNotForwardedToAFarOwner(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{Nodes: five}, func(_ *testing.T, c *txnCluster) {
		key := c.keysElsewhere("n1", 1)[0]
		near := slices.Min(c.process("n1").Substrate.Replicas([]byte(key))[1:]) // A node probes the next three by name.
		c.Network().Transit("n1", near, Transit{Delay: zoneRoundTrip / 20})
		c.Network().Transit(near, "n1", Transit{Delay: zoneRoundTrip / 20})
		c.Pass(5 * time.Second)
		c.expectRoundTrips(1, "nil", "n1", "GET", key)
	})
}

func TestNearNodesReadDirectly(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		const roundTrip = 200 * time.Microsecond
		c.Network().TransitAll(Transit{Delay: roundTrip / 2})
		keys := c.keysElsewhere("n1", 2)
		reads := []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: []byte(keys[0])}}, {Verb: kv.Get, Entry: kv.Entry{Key: []byte(keys[1])}}}
		fastest := time.Hour
		for range 3 {
			began := time.Now()
			c.DoAll(t.Context(), "n1", reads)
			fastest = min(fastest, time.Since(began))
		}
		if fastest/roundTrip != 1 {
			t.Errorf("two reads took %v, want one round trip of %v", fastest, roundTrip)
		}
	})
}

func TestReadsOfAKeyWithAndWithoutItsValueShareTheirRounds(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		keys := c.keysElsewhere("n1", 2)
		c.expect("OK", "n2", "SET", keys[0], "v")
		exists := onKeys("EXISTS", keys)
		fastest := time.Hour
		for range 3 {
			began := time.Now()
			replies := c.pipeline("n1", exists, onKeys("MGET", keys), exists)
			fastest = min(fastest, time.Since(began))
			if want := []string{"1", "[v nil]", "1"}; !slices.Equal(replies, want) {
				t.Fatalf("got %q, want %q", replies, want)
			}
		}
		if int(fastest/zoneRoundTrip) != 2 {
			t.Errorf("the pipeline took %v, want 2 round trips", fastest)
		}
	})
}

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

const (
	cacheBytes  = 256 << 10
	fillerBytes = 6 << 10
	fillers     = cacheBytes / fillerBytes // overflow a store
)

// cacheOptions has few partitions, so that all floors rise. Only faults trigger repair.
func cacheOptions(policy string) Options {
	return Options{MaxMemory: cacheBytes, Eviction: map[string]string{"": policy}, Partitions: 3, RepairEvery: time.Hour}
}

func putWithTTL(c *Cluster, through, key string, value []byte, ttl time.Duration) error {
	e := kv.Entry{Key: []byte(key), Value: value, Expires: time.Now().Add(ttl).UnixMilli()}
	return c.Do(c.t.Context(), through, &kv.Op{Verb: kv.Put, Entry: e}).Err
}

func putFiller(c *Cluster, through string) error {
	return putWithTTL(c, through, fmt.Sprint("filler", rand.Uint64()), make([]byte, fillerBytes), time.Hour)
}

func flood(t *testing.T, c *Cluster, through string, capacities int) {
	t.Helper()
	for range capacities * fillers {
		must(t, putFiller(c, through))
	}
}

func isolateN3(c *Cluster) {
	c.Network().Partition(Break, three[:2], three[2:])
	c.Pass(5 * time.Second)
}

func storeHas(c *Cluster, name, key string) bool {
	_, err := c.Store(name).Get(c.t.Context(), []byte(key), nil)
	return err == nil
}

// leaveStaleCopies has n3 miss the last write of some keys, which n1 and n2 then evict. No node
// sees another go down, so no repair starts.
func leaveStaleCopies(t *testing.T, c *Cluster, ttl bool) (keys []string) {
	t.Helper()
	for i := range 12 {
		keys = append(keys, fmt.Sprint("key", i))
		must(t, putWithTTL(c, "n1", keys[i], []byte("old"), time.Hour))
		if !ttl {
			must(t, c.Put("n1", keys[i], "old", "all"))
		}
	}
	c.Pass(time.Second)
	c.FailStore("n3", kv.ErrUnavailable)
	for i, key := range keys {
		if i%2 == 0 && strings.HasPrefix(c.opts.Eviction[""], "allkeys") {
			must(t, c.Delete("n1", key, ""))
		} else {
			must(t, putWithTTL(c, "n1", key, []byte("new"), time.Minute))
		}
	}
	flood(t, c, "n1", 10)
	for _, key := range keys {
		if storeHas(c, "n1", key) || storeHas(c, "n2", key) || !storeHas(c, "n3", key) {
			t.Fatalf("%s is not on n3 alone", key)
		}
	}
	c.FailStore("n3", nil)
	return keys
}

func TestEvictionNeverExposesAnOlderValue(t *testing.T) {
	t.Parallel()
	events := map[string]func(*testing.T, *Cluster){
		"at once":      func(*testing.T, *Cluster) {},
		"one down":     func(_ *testing.T, c *Cluster) { c.Kill("n1"); c.Pass(4 * time.Second) },
		"after repair": func(_ *testing.T, c *Cluster) { isolateN3(c); c.Heal(); c.AwaitSettled() },
		"one replaced": func(_ *testing.T, c *Cluster) { c.Wipe("n1"); c.AwaitSettled() },
		"rebalanced": func(t *testing.T, c *Cluster) {
			c.Join("n4")
			must(t, c.Leave(t.Context(), "n1"))
			must(t, c.Leave(t.Context(), "n2"))
		},
	}
	for event, happen := range events {
		for _, policy := range []string{"allkeys-lru", "volatile-ttl", "volatile-lru"} {
			t.Run(event+"/"+policy, func(t *testing.T) {
				t.Parallel()
				scenario(t, cacheOptions(policy), func(t *testing.T, c *Cluster) {
					// Ruling out a value without a TTL takes both other replicas.
					keys := leaveStaleCopies(t, c, policy != "volatile-lru" || strings.HasPrefix(event, "one"))
					happen(t, c)
					expectAbsent(t, c, keys)
				})
			})
		}
	}
}

func TestRebalanceWaitsToVerifyAStaleCopy(t *testing.T) {
	t.Parallel()
	scenario(t, cacheOptions("volatile-lru"), func(t *testing.T, c *Cluster) {
		keys := leaveStaleCopies(t, c, false)
		c.Kill("n1")
		c.Start("n4")
		c.Pass(40 * time.Second)
		c.Restart("n1")
		c.AwaitSettled()
		expectAbsent(t, c, keys)
	})
}

func TestWatchNoticesAnEvictedWrite(t *testing.T) {
	t.Parallel()
	scenario(t, cacheOptions("allkeys-lru"), func(t *testing.T, c *Cluster) {
		flood(t, c, "n1", 2)
		c.Pass(10 * time.Second)
		since, release := c.Node("n1").PinTombstones()
		defer release()
		create, read := setTo("k", "v"), readOf("k")
		create.If = &kv.Condition{Matches: true, Match: []kv.Version{{}}, Tombstones: true, Since: since}
		read.If = &kv.Condition{Tombstones: true, Since: since}
		must(t, c.Do(t.Context(), "n1", &create).Err) // earlier evictions do not matter
		flood(t, c, "n1", 10)
		if r := c.Do(t.Context(), "n1", &read); !errors.Is(r.Err, kv.ErrNotFound) || r.Entry.Version.Time < kv.Reading(since) {
			t.Errorf("read version %v, %v, want a miss that is newer than the watch", r.Entry.Version, r.Err)
		}
		if err := c.Do(t.Context(), "n1", &create).Err; !errors.Is(err, kv.ErrPrecondition) {
			t.Errorf("got %v, want ErrPrecondition", err)
		}
	})
}

// expectAbsent uses each way of observing a key on keys that nothing else has read yet.
func expectAbsent(t *testing.T, c *Cluster, keys []string) {
	t.Helper()
	var batch []kv.Op
	for i, key := range keys[:10] {
		op := kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}
		var wantErr error
		want := ""
		switch i / 2 {
		case 0:
			wantErr = kv.ErrNotFound
		case 1:
			op.Verb, op.Change, want = kv.Update, &kv.Change{Func: funcAppend, Args: [][]byte{[]byte("x")}}, "x"
		case 2:
			op.Verb, op.If = kv.Put, &kv.Condition{NoneMatchAny: true}
		default:
			batch = append(batch, op)
			continue
		}
		if r := c.Do(t.Context(), "n3", &op); !errors.Is(r.Err, wantErr) || string(r.Entry.Value) != want {
			t.Errorf("%s %s = %q, %v", op.Verb, key, r.Entry.Value, r.Err)
		}
	}
	for _, r := range c.DoAll(t.Context(), "n3", batch) {
		if !errors.Is(r.Err, kv.ErrNotFound) {
			t.Errorf("batched read = %q, %v", r.Entry.Value, r.Err)
		}
	}
	listed, err := c.List("n3")
	must(t, err)
	for key, value := range listed {
		if value == "old" {
			t.Errorf("the listing has the old value of %s", key)
		}
	}
}

func TestFlushDoesNotHideEvictions(t *testing.T) {
	t.Parallel()
	scenario(t, cacheOptions("allkeys-lru"), func(t *testing.T, c *Cluster) {
		flood(t, c, "n1", 2)
		must(t, c.Node("n1").Flush(t.Context(), 0))
		expectAbsent(t, c, leaveStaleCopies(t, c, false))
	})
}

func TestListingOfChangesFailsAfterEviction(t *testing.T) {
	t.Parallel()
	scenario(t, cacheOptions("allkeys-lru"), func(t *testing.T, c *Cluster) {
		req := node.ListRequest{Limit: 1000, Since: time.Now().UnixMilli()}
		_, err := c.Node("n1").List(t.Context(), req)
		must(t, err)
		flood(t, c, "n1", 2)
		if _, err := c.Node("n1").List(t.Context(), req); !errors.Is(err, node.ErrSince) {
			t.Errorf("List = %v, want ErrSince", err)
		}
	})
}

func TestVolatileEvictionKeepsKeysWithoutTTL(t *testing.T) {
	t.Parallel()
	for event, happen := range map[string]func(*Cluster){
		"at once":         func(*Cluster) {},
		"holder replaced": func(c *Cluster) { c.Wipe("n1"); c.AwaitSettled() },
		"repaired, then holder down": func(c *Cluster) {
			isolateN3(c)
			c.Heal()
			c.Pass(10 * time.Second)
			c.Kill("n1")
			c.Pass(4 * time.Second)
		},
	} {
		t.Run(event, func(t *testing.T) {
			t.Parallel()
			scenario(t, cacheOptions("volatile-lru"), func(t *testing.T, c *Cluster) {
				c.FailStore("n3", errors.New("a failure that leaves no hint"))
				for i := range 20 {
					must(t, c.Put("n1", fmt.Sprint(i), "kept", ""))
				}
				c.FailStore("n3", nil)
				flood(t, c, "n1", 4)
				happen(c)
				for i := range 20 {
					if got, err := c.Get("n3", fmt.Sprint(i), ""); got != "kept" {
						t.Errorf("key %d = %q, %v", i, got, err)
					}
				}
			})
		})
	}
}

// n2 holds keys that n3 has missed, and n3's floors have risen above them. Only the lost n1 could have ruled out a newer
// value, so conditional writes fail. Their promises must not block the rebalance, which is what makes the keys available again.
func TestWritesToUnverifiableKeysDoNotBlockAReplacement(t *testing.T) {
	t.Parallel()
	scenario(t, cacheOptions("volatile-lru"), func(t *testing.T, c *Cluster) {
		const keys = 20
		c.FailStore("n3", errors.New("a failure that leaves no hint"))
		for i := range keys {
			must(t, c.Put("n1", fmt.Sprint(i), "kept", ""))
		}
		c.FailStore("n3", nil)
		flood(t, c, "n1", 4)
		c.Kill("n1")

		writers := c.newClients([]string{"n2", "n3"}, 50*time.Millisecond)
		defer writers.stop()
		for i := range keys {
			appendNothing := &kv.Change{Func: funcAppend, Args: [][]byte{nil}}
			writers.repeat(i, func(_ *rand.Rand, through string) {
				c.Do(t.Context(), through, &kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: fmt.Append(nil, i)}, Change: appendNothing})
			})
		}
		c.Pass(time.Second)
		c.Wipe("n1")
		c.AwaitSettled()
		writers.stop()

		for _, name := range three {
			for i := range keys {
				if got, err := c.Get(name, fmt.Sprint(i), ""); got != "kept" {
					t.Errorf("key %d through %s = %q, %v", i, name, got, err)
				}
			}
		}
	})
}

func TestHotKeysStayOnAllReplicas(t *testing.T) {
	t.Parallel()
	scenario(t, cacheOptions("allkeys-lru"), func(t *testing.T, c *Cluster) {
		must(t, c.Put("n1", "hot", "v", "all"))
		for range 5 * fillers {
			must(t, putFiller(c, "n1"))
			_, err := c.Get("n1", "hot", "")
			must(t, err)
		}
		for _, name := range three {
			if !storeHas(c, name, "hot") {
				t.Errorf("%s has evicted the hot key", name)
			}
		}
	})
}

func TestFullCacheConvergesAndIsHealthy(t *testing.T) {
	t.Parallel()
	opts := cacheOptions("allkeys-lfu")
	opts.RepairEvery = 5 * time.Second
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		flood(t, c, "n1", 2)
		isolateN3(c)
		flood(t, c, "n1", 10)
		c.Heal()
		c.AwaitSettled()
		c.Converge()
		c.Pass(10 * time.Second)
		st, err := c.Node("n1").Status(t.Context())
		if err != nil || st.State != health.OK || len(st.Problems) > 0 || st.Hints > 0 || st.Members[0].Keys < fillers/4 {
			t.Errorf("status: %+v, %v", st, err)
		}
	})
}

// n3 is full of values whose deletions it has missed, and its GC threshold has passed their tombstones. Repair must
// rewrite those, although every exchange fails for lack of space for the newer values.
func TestFullReplicaGetsDeletionsBelowItsGCThreshold(t *testing.T) {
	t.Parallel()
	opts := cacheOptions("volatile-ttl")
	opts.Partitions = 1
	opts.RepairEvery = 5 * time.Second
	opts.Grace = 2 * time.Second
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		value := strings.Repeat("v", cacheBytes/2)
		must(t, c.Put("n1", "old", value, "all"))
		must(t, c.Put("n1", "purged", "v", "all"))
		must(t, c.Delete("n1", "purged", "all"))
		c.FailStore("n3", kv.ErrFull)
		must(t, c.Delete("n1", "old", ""))
		c.Await("the purge that raises the threshold", func() error {
			if storeHas(c, "n3", "purged") {
				return errors.New("n3 still has the tombstone")
			}
			return nil
		})
		must(t, c.Put("n1", "new", value, ""))
		c.FailStore("n3", nil)

		c.Pass(time.Minute)
		if !storeHas(c, "n3", "new") {
			t.Error("n3 has not replaced the deleted value with the new one")
		}
	})
}

func TestStricterMemberSuspendsEviction(t *testing.T) {
	t.Parallel()
	opts := cacheOptions("allkeys-lru")
	opts.Eviction["n3"] = "noeviction"
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		c.Kill("n3")
		c.Pass(5 * time.Second)
		var err error
		for i := 0; i < 2*fillers && err == nil; i++ {
			err = putFiller(c, "n1")
		}
		if _, evicted := c.Node("n1").Eviction(); err == nil || evicted > 0 {
			t.Errorf("evicted %d keys; the last write returned %v", evicted, err)
		}
		st, _ := c.Node("n2").Status(t.Context())
		if text := fmt.Sprint(st.Problems); !strings.Contains(text, "stricter policy of n3 (noeviction)") {
			t.Errorf("problems: %s", text)
		}
	})
}

// evictingRegisters models a key that may be deleted at any moment.
func evictingRegisters() porcupine.Model {
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{register{}} },
		Step: func(state, in, out any) (next []any) {
			for _, held := range []register{state.(register), {}} {
				if ok, after := step(held, in.(input), out.(output)); ok {
					next = append(next, after)
				}
			}
			return next
		},
	}
	return model.ToModel()
}

// The histories' keys have no TTL, so under a volatile policy they must be strictly linearizable.
func TestEvictionHistories(t *testing.T) {
	t.Parallel()
	for policy, model := range map[string]porcupine.Model{"allkeys-lru": evictingRegisters(), "volatile-lru": registers} {
		for round := range rounds(t, 1) {
			t.Run(fmt.Sprint(policy, round), func(t *testing.T) {
				t.Parallel()
				checkHistory(t, evictionHistory(t, policy), model)
			})
		}
	}
}

func evictionHistory(t *testing.T, policy string) *History {
	t.Helper()
	h, opts := &History{}, cacheOptions(policy)
	opts.Partitions, opts.Timeout, opts.RepairEvery, opts.Grace = 8, 2*time.Second, 5*time.Second, 300*time.Millisecond
	scenario(t, opts, func(t *testing.T, c *Cluster) {
		dice := rand.New(rand.NewPCG(c.Seed(), 7))
		which := append([]string{"partition"}, anyFaults(dice, 2)...)
		t.Logf("seed %d: %v", c.Seed(), which)
		r := c.Record(HistoryOptions{Keys: 100, PerKey: 40, Every: 30 * time.Millisecond})
		for i, name := range three {
			r.start(r.dice(100+i), func(context.Context) { _ = putFiller(c, name) }) // faults make some fail
		}
		for _, name := range which {
			c.Pass(time.Second)
			faults[name](c, dice)
			c.AwaitSettled()
		}
		c.Pass(time.Second)
		h = r.Stop()
		if _, evicted := c.Node("n1").Eviction(); evicted == 0 || h.Len() < 100 {
			t.Errorf("%d evictions, %d operations", evicted, h.Len())
		}
		c.Converge()
	})
	return h
}

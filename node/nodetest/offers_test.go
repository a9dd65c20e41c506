package nodetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/roundtrips"
)

// A client's node is the key's owner in one of three cases.
func TestUpdateOfAColdKeyTakesOneRound(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newTripCluster(t, tripLayout{roundTrip: 2 * time.Millisecond})
		c.expectAtMost(1.9, "INCR", roundtrips.Load{Clients: 1, Each: 60})
	})
}

// Stores sync one after another only if this node's is needed for the majority. It then makes no offers.
func TestOffersAddNoFsync(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	const fsync = 10 * time.Millisecond
	for name, impair := range map[string]func(*tripCluster){
		"healthy": func(*tripCluster) {},
		"down":    func(c *tripCluster) { c.Kill("n3") },
		"distant": func(c *tripCluster) { c.setLinks("n3", Transit{Delay: 30 * time.Millisecond}) },
		"late":    func(c *tripCluster) { c.life("n3").store.applyTime.Store(int64(2 * fsync)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				c := newTripCluster(t, tripLayout{roundTrip: 100 * time.Microsecond, fsync: fsync})
				impair(c)
				c.Pass(10 * time.Second)
				keys := ownedBy(c.Cluster, "n1", 200)
				began := time.Now()
				for _, key := range keys {
					c.expect("1", "n1", "INCR", key)
				}
				// The promise ceiling and the clock's bound need an fsync now and then.
				if each := time.Since(began) / time.Duration(len(keys)); each > fsync*5/4 {
					t.Errorf("an INCR took %v, with fsyncs of %v", each, fsync)
				}
			})
		})
	}
}

// Such a write has no ticket, so it could not be retried if it lost to a claim.
func TestWritesAtOtherLevelsSurviveRacesWithClaims(t *testing.T) {
	t.Parallel()
	const link = 2 * time.Millisecond
	for _, level := range []string{"one", "all"} {
		txnRounds(t, level, Options{Timeout: 5 * time.Second, Transit: &Transit{Delay: link / 10, Jitter: link}}, func(t *testing.T, c *txnCluster) {
			c.Pass(8 * time.Second)
			must(t, c.Put("n1", "first", "v", level))
			dice := rand.New(rand.NewPCG(c.Seed(), 9))
			pause := func() time.Duration { return time.Duration(dice.Int64N(int64(2 * link))) }
			keys := make([]string, 300)
			for i := range keys {
				key := fmt.Sprint("race", i)
				keys[i] = key
				must(t, c.Put("n1", key, "old", ""))
				c.Pass(5 * link)
				conn := c.dial(oneOf(dice, three...))
				var racing sync.WaitGroup
				delay := pause()
				racing.Go(func() {
					c.Pass(delay)
					conn.multi([]string{"APPEND", key, "+"}, []string{"SET", key + "+", "v"})
				})
				c.Pass(pause())
				err := c.Put(oneOf(dice, three...), key, "new", level)
				racing.Wait()
				conn.close()
				if err != nil {
					t.Errorf("%s: %v", key, err)
				}
			}
			for _, key := range keys {
				if got := c.do("n1", "GET", key); !strings.HasPrefix(got, "new") {
					t.Errorf("%s holds %q after its write was acknowledged", key, got)
				}
			}
		})
	}
}

// A paused coordinator is abandoned after half a second. Each step waits a tenth of a second for a store that has begun to hang.
func TestClaimsDoNotWaitForAnImpairedOwner(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	for name, test := range map[string]struct {
		impair, restore func(c *txnCluster, name string)
		limit           time.Duration
	}{
		"hanging": {func(c *txnCluster, name string) { c.Hang(name, false) }, (*txnCluster).Unhang, 500 * time.Millisecond},
		"paused":  {(*txnCluster).Pause, (*txnCluster).Resume, 800 * time.Millisecond},
	} {
		txnRounds(t, name, Options{Timeout: 5 * time.Second, Transit: &Transit{Delay: time.Millisecond}}, func(t *testing.T, c *txnCluster) {
			c.Pass(6 * time.Second)
			executor, others := c.someExecutor()
			keys := ownedBy(c.Cluster, others[0], 4)
			c.expect("OK", executor, "MSET", keys[0], "1", keys[1], "1")
			test.impair(c, others[0])
			defer test.restore(c, others[0])
			began := time.Now()
			c.expect("OK", executor, "MSET", keys[2], "1", keys[3], "1")
			if took := time.Since(began); took > test.limit {
				t.Errorf("the MSET took %v", took)
			}
		})
	}
}

// The other replicas store the offer, but their answers arrive only after its coordinator has given up.
func TestOwnerDoesNotTrustACopyThatLacksItsOffer(t *testing.T) {
	t.Parallel()
	scenario(t, Options{Timeout: time.Second, RepairEvery: time.Hour}, func(t *testing.T, c *Cluster) {
		c.Pass(8 * time.Second)
		keys := ownedBy(c, "n1", 2)
		create := func(ctx context.Context, key string) error {
			op := setTo(key, "v")
			op.If = &kv.Condition{NoneMatchAny: true}
			return c.Do(ctx, "n1", &op).Err
		}
		must(t, create(t.Context(), keys[1])) // This opens the connections.
		for _, name := range three[1:] {
			c.Network().Transit(name, "n1", Transit{Delay: 80 * time.Millisecond})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if create(ctx, keys[0]) == nil {
			t.Fatal("the write has not timed out")
		}
		c.Pass(200 * time.Millisecond)
		deleted := c.Do(t.Context(), "n1", &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(keys[0])}})
		if deleted.Err != nil || !deleted.Existed {
			t.Errorf("the delete has the error %v and Existed=%t, want nil and true", deleted.Err, deleted.Existed)
		}
	})
}

// pausingStore lets a test act between a read and its return.
type pausingStore struct {
	*store
	afterGet *atomic.Pointer[func()] // It runs once.
}

func (s pausingStore) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	e, err := s.store.Get(ctx, key, dst)
	if pause := s.afterGet.Swap(nil); pause != nil {
		(*pause)()
	}
	return e, err
}

func TestClaimDoesNotPassADeleteThatHasReadItsKey(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newCheckedCluster(t, Options{Partitions: 16})
		afterGet := map[string]*atomic.Pointer[func()]{}
		c.wrapStore = func(s *store) kv.Store {
			afterGet[s.name] = new(atomic.Pointer[func()])
			return pausingStore{store: s, afterGet: afterGet[s.name]}
		}
		for _, name := range three {
			c.Start(name)
		}
		c.AwaitSettled()
		executor, others := c.someExecutor()
		c.Pass(8 * time.Second)
		owner := others[0]
		keys := ownedBy(c.Cluster, owner, 2)

		var writing sync.WaitGroup
		afterGet[owner].Store(new(func() {
			writing.Go(func() {
				if reply := c.do(executor, "MSET", keys[0], "v", keys[1], "v"); reply != "OK" {
					t.Errorf("MSET: %s", reply)
				}
			})
			c.Pass(50 * time.Millisecond)
		}))
		deleted := c.Do(t.Context(), owner, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(keys[0])}})
		must(t, deleted.Err)
		writing.Wait()
		if got := c.do(owner, "GET", keys[0]); deleted.Existed != (got == "nil") {
			t.Errorf("the key holds %s after a delete with Existed=%t", got, deleted.Existed)
		}
	})
}

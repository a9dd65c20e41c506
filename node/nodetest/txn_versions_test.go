package nodetest

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// Transactions, blind writes, conditional writes and deletions race on one key, with skewed clocks.
// Every node's reads, and a watch, must see its version rise with each new value.
func TestVersionsOfAKeyOnlyIncrease(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		txnRounds(t, fmt.Sprint("replicas", replicas, "round"), Options{Replicas: replicas}, func(t *testing.T, c *txnCluster) {
			if err := c.runCondTxn("n1", `{"then":[{"op":"put","key":"other","value":""}]}`); err != nil {
				t.Fatal(err)
			}
			c.Clock(c.executor()).Set(300 * time.Millisecond)
			c.longEvery.Store(3)
			c.startMirror(0, "n2")
			var clients sync.WaitGroup
			for i, name := range three {
				clients.Go(func() { c.writeAndCheckVersions(name, rand.New(rand.NewPCG(c.Seed(), uint64(i)))) })
			}
			clients.Wait()
		})
	}
}

func (c *txnCluster) writeAndCheckVersions(via string, random *rand.Rand) {
	var last kv.Entry
	for range 60 {
		key, value := "w/k", fmt.Sprint(random.Int())
		put := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte(value)}}
		var err error
		switch random.IntN(8) {
		case 0, 1:
			put.Blind = true
			err = c.Do(c.t.Context(), via, &put).Err
		case 2:
			put.If = &kv.Condition{NoneMatch: []kv.Version{{Time: 1, Node: 1}}}
			err = c.Do(c.t.Context(), via, &put).Err
		case 3:
			err = c.runCondTxn(via, fmt.Sprintf(`{"then":[{"op":"delete","key":%q}]}`, key))
		default:
			err = c.runCondTxn(via, fmt.Sprintf(`{"then":[{"op":"put","key":%q,"value":%q}]}`, key, value))
		}
		if err != nil {
			c.t.Errorf("write through %s: %v", via, err)
		}
		e := c.Do(c.t.Context(), via, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}).Entry
		if order := e.Version.Compare(last.Version); e.Version.Written() {
			if order < 0 || order == 0 && string(e.Value) != string(last.Value) {
				c.t.Errorf("%s read %q at %v, and then %q at %v", via, last.Value, last.Version, e.Value, e.Version)
			}
			last = e
		}
		time.Sleep(time.Duration(random.IntN(1<<random.IntN(11))) * time.Millisecond)
	}
}

// A conditional write leaves its coordinator a ballot that has no room for a transaction's version.
func TestClaimAfterConditionalWriteNeedsOneAttempt(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		for i := range 6 {
			key := fmt.Sprint("counter", i)
			c.expect("1", "n1", "INCR", key)
			if err := c.runCondTxn("n1", fmt.Sprintf(`{"then":[{"op":"put","key":%q,"value":"2"}]}`, key)); err != nil {
				t.Fatal(err)
			}
		}
		if retries := c.process(executor).layer.Stats().Retries; retries != 0 {
			t.Errorf("%d batches executed again", retries)
		}
	})
}

// A blocked client keeps its key claimed. The key's next version must still tell when it was written.
func TestVersionUnderAnOldClaimIsRecent(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		read := c.block("n1", "XREAD", "BLOCK", "0", "STREAMS", "s", "$")
		c.Pass(time.Minute)
		c.expect("1-1", "n2", "XADD", "s", "1-1", "f", "v")
		read()
		e := c.Do(t.Context(), "n3", &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("s")}}).Entry
		if age := time.Since(e.Version.Wall()); age > 2*time.Second {
			t.Errorf("the version %v is %v old", e.Version, age)
		}
	})
}

// The run gives the key a version that is above any claim which its coordinator will store for a while.
func TestBackgroundRunDoesNotWaitForASlowCoordinatorsClock(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		key := ownedBy(c.Cluster, others[0], 1)[0]
		c.Clock(others[0]).Set(-450 * time.Millisecond)
		c.Pass(2 * time.Second)
		c.longEvery.Store(1)
		began := time.Now()
		if err := c.runCondTxn(executor, fmt.Sprintf(`{"then":[{"op":"put","key":%q,"value":"1"}]}`, key)); err != nil {
			t.Fatal(err)
		}
		stats := c.process(executor).layer.Stats()
		if took := time.Since(began); stats.Background == 0 || stats.Retries > 4 || took > 100*time.Millisecond {
			t.Errorf("%d background runs took %v, and %d batches executed again", stats.Background, took, stats.Retries)
		}
		c.expect("1", others[1], "GET", key)
	})
}

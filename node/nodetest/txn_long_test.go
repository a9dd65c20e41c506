package nodetest

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn"
)

// NoteLongWork counts the call.
func (s trappedSubstrate) NoteLongWork() { s.p.c.longWork.Add(1) }

// startLong is startGated for a request on some keys that has a minute. It returns once that is in the background.
func (c *txnCluster) startLong(through string, keys int) <-chan string {
	request := txn.Request{Program: "gated", Keys: 50_000}
	for _, key := range keysWithPrefix("k", keys) {
		request.Args = append(request.Args, []byte(key))
	}
	result := c.start(func() string {
		_, err := c.process(through).layer.Do(c.t.Context(), request)
		if err != nil {
			return "-" + err.Error()
		}
		return "OK"
	})
	c.Pass(time.Second)
	return result
}

func (c *txnCluster) backgroundRuns() int64 {
	return c.total(func(s txn.Stats) int64 { return s.Background })
}

func TestSlowExecutorFinishesItsLongTransactionBeforeItHandsOver(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		c.Pass(3 * time.Second)
		victim, others := c.someExecutor()
		result := c.startLong(others[0], 1)
		addedLatency.inject(c.Cluster, victim)
		load := c.lightLoad()
		c.Pass(slowWithin)
		stopLoad(t, load)
		c.expectSlowFor(time.Second, victim)

		c.atGate(func() {})
		if reply := <-result; reply != "OK" || c.backgroundRuns() != 1 {
			t.Errorf("the transaction returns %s after %d runs, want OK after one", reply, c.backgroundRuns())
		}
		c.Pass(5 * time.Second)
		c.expect("0", others[0], "MSETNX", "first", "1", "second", "2")
		if c.executor() == victim {
			t.Error("the slow node is still the executor")
		}
	})
}

func TestExecutorTellsItsNodeOfLongWork(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		notesWithin := func(d time.Duration) int64 {
			c.longWork.Store(0)
			c.Pass(d)
			return c.longWork.Load()
		}
		result := c.startLong(others[0], 1)
		if notes := notesWithin(2 * time.Second); notes != 0 {
			t.Errorf("%d notes during a transaction on one key", notes)
		}
		c.atGate(func() {})
		<-result

		result = c.startLong(others[0], 2000)
		if notesWithin(2*time.Second) == 0 {
			t.Error("no note during a transaction on many keys")
		}
		c.atGate(func() {})
		<-result
		c.Pass(2 * time.Second)
		if notes := notesWithin(2 * time.Second); notes != 0 {
			t.Errorf("%d notes after its write-back", notes)
		}
	})
}

const longKeys = 12_000

// The successor finds too little time left, and asks for more.
func TestTransactionKeepsItsDeadlineAcrossATakeover(t *testing.T) {
	busyScenario(t, three, 500*time.Microsecond, func(t *testing.T, c *txnCluster) {
		victim := c.executor()
		began := time.Now()
		result := c.start(func() string { return c.do(c.others(victim)[0], msetAll(keysWithPrefix("k", longKeys), "v")...) })
		c.Pass(11 * time.Second)
		c.Kill(victim)
		reply := <-result
		if took, limit := time.Since(began), (&txn.Request{Keys: longKeys}).Timeout(); !failed(reply) || took > limit+time.Second {
			t.Errorf("MSET returns %s after %v, want an error within %v", reply, took, limit)
		}
	})
}

func TestSizeOmitsTheClaimsOfATransactionThatDidNotCommit(t *testing.T) {
	busyScenario(t, three, 100*time.Microsecond, func(t *testing.T, c *txnCluster) {
		victim := c.executor()
		result := c.start(func() string { return c.do(victim, msetAll(keysWithPrefix("k", longKeys), "v")...) })
		other := c.others(victim)[0]
		c.Await("most claims", func() error {
			if c.Store(other).Stats(0).Keys < longKeys-500 {
				return errors.New("there are too few")
			}
			return nil
		})
		c.Kill(victim)
		<-result
		c.expect("2", other, "DBSIZE")
	})
}

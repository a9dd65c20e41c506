package nodetest

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// doDirectly runs an operation on the stores, without involving an executor.
func (c *txnCluster) doDirectly(through string, op kv.Op) *kv.Result {
	c.t.Helper()
	result := &c.process(through).Substrate.DoAll(c.t.Context(), []kv.Op{op})[0]
	must(c.t, result.Err)
	return result
}

// storedEpoch returns the epoch in the head of journal 0.
func (c *txnCluster) storedEpoch(through string) uint64 {
	c.t.Helper()
	head, err := storage.HeadOf(c.doDirectly(through, storage.GetOp(format.HeadKey(0))))
	must(c.t, err)
	return head.Epoch
}

// A read-only batch has no commit that could fail, and its cache may lack the commits of a successor.
func TestDeposedExecutorAnswersNoReadOnlyTransaction(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.doDirectly(executor, storage.FenceOp(0, c.storedEpoch(executor), others[0]))
		fenced := c.storedEpoch(executor) // No executor runs in this epoch, so a reply needs another takeover.

		c.expect("1", executor, "EVAL", "return redis.call('GET', KEYS[1])", "2", "first", "second")
		if c.storedEpoch(executor) == fenced {
			t.Error("the deposed executor has answered")
		}
	})
}

// An expired key keeps its version, so comparing versions does not show the expiry.
func TestBatchRepeatsIfAKeyExpiresBeforeItsValidation(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.expect("OK", executor, "SET", "source", "expired", "PX", "200")
		c.trap.arm(txn.StepClaim, 0, c.Pause)
		const script = "return redis.call('SET', KEYS[2], redis.call('GET', KEYS[1]) or 'missing')"
		reply := c.start(func() string { return c.do(executor, "EVAL", script, "2", "source", "target") })
		c.awaitVictim()
		c.Pass(300 * time.Millisecond)
		c.Resume(executor)
		if got := <-reply; got != "OK" {
			t.Fatalf("the script has returned %s", got)
		}
		c.expect("missing", executor, "GET", "target")
	})
}

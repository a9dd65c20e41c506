package nodetest

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

func TestExecutorWriteHasTheReceiptOfItsCommit(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.expect("100", "n1", pushes("list", 0, 100)...)
		c.Pass(3 * time.Second) // the idle executor reads the journal's head
		read := c.Do(t.Context(), "n2", &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("list")}})
		must(t, read.Err)
		op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("list"), Value: []byte("v")}}
		op.If = &kv.Condition{Matches: true, Match: []kv.Version{read.Entry.Version}}
		results := []kv.Result{{Err: claim.ErrClaimed}}
		c.process("n2").layer.Complete(t.Context(), []kv.Op{op}, results, []int{0})
		if r := results[0]; r.Err != nil || r.Receipt.Durable < 2 || r.Receipt.Durable != r.Receipt.Answered {
			t.Errorf("got the receipt %+v, %v", r.Receipt, r.Err)
		}
	})
}

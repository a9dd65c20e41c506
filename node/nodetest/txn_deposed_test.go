package nodetest

import (
	"math"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// An executor may not know yet that it has been deposed. If it replaced the successor's claim, the successor would take
// that for a blind write, and discard the commits that it has not written back.
func TestExecutorNeverReplacesAClaimOfANewerEpoch(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(c *txnCluster, through string) string{
		"in a batch":        func(c *txnCluster, through string) string { return c.do(through, incrAll("counter", "other")...) },
		"in the background": func(c *txnCluster, through string) string { return c.passGates(c.startGated(through, "counter")) },
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			executor, _ := c.someExecutor()
			key := []byte("counter")
			// No takeover reaches this epoch, so the claim remains that of a successor.
			newer := claim.Claim{ID: claim.ID{Epoch: math.MaxInt64, Number: 1}, Entry: kv.Entry{Key: key, Value: []byte("5")}}
			substrate := c.process(executor).Substrate
			must(t, substrate.DoAll(t.Context(), []kv.Op{{Verb: kv.Put, Entry: newer.Stored()}})[0].Err)

			if reply := write(c, executor); !failed(reply) {
				t.Errorf("the transaction has returned %s", reply)
			}
			read := substrate.DoAll(t.Context(), []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: key}}})[0]
			must(t, read.Err)
			if stored, _ := claim.Parse(&read.Entry); stored.ID != newer.ID {
				t.Errorf("the key's claim is %+v, want %+v", stored.ID, newer.ID)
			}
		})
	}
}

// passGates lets every run of gatedProgram continue at once, until there is a reply.
func (c *txnCluster) passGates(reply <-chan string) string {
	for {
		select {
		case <-c.gate:
			c.gate <- ""
		case text := <-reply:
			return text
		}
	}
}

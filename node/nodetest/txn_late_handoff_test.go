package nodetest

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn"
)

// A new tree has no stored header, so to another journal it looks like one that has been freed.
func TestTreeThatArrivesAfterItsRequestHasEndedIsFreed(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(c *txnCluster, receiver string){
		"at the same executor": func(*txnCluster, string) {},
		"after a handover":     func(c *txnCluster, receiver string) { c.Stop(receiver) },
	} {
		txnRounds(t, name, Options{Nodes: five, Partitions: 64}, func(t *testing.T, c *txnCluster) {
			list := c.tags(1)[0]
			receiver, _, rest := c.executorsOf(list)
			// The first handoff is that of the key, and the second that of its tree.
			c.trap.arm(txn.StepHandOff, 1, func(string) { c.handOffStall.Store(int64(time.Minute)) })
			c.expect("40", rest[0], pushes(list, 0, 40)...)
			if reply := c.do(rest[0], "RPOPLPUSH", list, "untagged"); !failed(reply) {
				t.Fatalf("the request has not waited for the handoff: %s", reply)
			}
			c.Pass(30 * time.Second)
			meanwhile(c, receiver)
			c.Pass(2 * time.Minute)
			c.expect("OK", rest[0], "SET", list, "replaced")
			c.awaitNoPages()
		})
	}
}

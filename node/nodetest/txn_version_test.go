package nodetest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// visibleVersion returns the version that clients would see of a stored entry.
func visibleVersion(stored kv.Entry) kv.Version {
	if c, claimed := claim.Parse(&stored); claimed {
		return c.Entry.Version
	}
	claim.Unwrap(&stored)
	return stored.Version
}

// The executor's node restamps the key to learn that a silent coordinator has not stored the claim. Clients may see
// that version, so the claim must not restore the earlier one.
func TestVersionDoesNotGoBackWhenAClaimIsRepeated(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		coordinator, key := others[0], "key"
		for i := 0; c.process(executor).Substrate.Replicas([]byte(key))[0] != coordinator; i++ {
			key = fmt.Sprint("key", i)
		}
		c.expect("OK", executor, "SET", key, "1")
		c.Pass(time.Second)

		var highest kv.Version
		observer := c.newClients(nil, 100*time.Microsecond)
		defer observer.stop()
		observer.start(observer.dice(0), func(ctx context.Context) {
			stored, err := c.Store(executor).Get(ctx, []byte(key), nil)
			if seen := visibleVersion(stored); err != nil || seen.Compare(highest) < 0 {
				t.Errorf("the version went from %v to %v (%v)", highest, seen, err)
			}
			highest = visibleVersion(stored)
		})
		c.trap.arm(txn.StepClaim, 0, func(string) { c.Pause(coordinator) })
		c.expect("[2 1]", executor, incrAll(key, "counter")...)
		c.Resume(coordinator)
	})
}

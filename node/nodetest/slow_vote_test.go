package nodetest

import (
	"context"
	"testing"
	"time"
)

// Members that want the same change must not interrupt each other's votes forever. A proposer must
// also wait until a vote is saved, because each new attempt needs a new one.
func TestRingChangesWhenVotesAreSlow(t *testing.T) {
	t.Parallel()
	const patience = 5 * time.Minute
	for _, saveTime := range []time.Duration{400 * time.Millisecond, 2 * time.Second} {
		t.Run(saveTime.String(), func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				c := New(t, Options{Nodes: three, Partitions: 8, Patience: patience, saveTime: saveTime})
				c.Join("n4")
				c.Join("n5")

				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				must(t, c.Leave(ctx, "n5"))
				c.AwaitSettled()

				c.Kill("n4")
				c.Pass(30 * time.Second)
				must(t, c.Forget(ctx, "n2", "n4", false))
				c.AwaitSettled()
			})
		})
	}
}

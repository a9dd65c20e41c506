package membership

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/task"
)

func TestUnsavedPeersAreAFailingTask(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, lab *lab) {
		d := &drawer{err: errors.New("unknown")}
		a := lab.start(t, "a", nil)
		b := lab.start(t, "b", edits(seeds(a.Addr()), known(d)))
		ctx, set := task.Collect(t.Context())
		go b.remember(ctx, savedHeader{}) // The lab runs its pools without a set.
		until(t, "the failure", func() bool {
			got := set.TaskFailures()
			return len(got) == 1 && got[0].Task == "saving the peer addresses"
		})
		d.mu.Lock()
		d.err = nil
		d.mu.Unlock()
		until(t, "the recovery", func() bool { return len(set.TaskFailures()) == 0 })
	})
}

package maintenance

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestTransfersPauseOnlyWhileANodeIsBusy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		requests, page := int64(1_000_000), make([]kv.Entry, 1000)
		for _, c := range []struct {
			name       string
			rate       int64
			transfers  int
			took, want time.Duration
		}{
			{"earlier requests", 0, 1, time.Millisecond, 0},
			{"nearly idle", 10, 1, time.Millisecond, 0},
			{"busy", 1000, 1, time.Millisecond, 9 * time.Millisecond},
			{"three transfers", 1000, 3, time.Millisecond, 27 * time.Millisecond},
			{"slow network", 1000, 1, time.Second, 10 * time.Millisecond},
			{"idle again", 0, 1, time.Millisecond, 0},
		} {
			time.Sleep(time.Second) // simulated
			requests += c.rate
			p.nodes.Sample("n1", busyNode, func() (int64, error) { return requests, nil })
			began := time.Now()
			var transfers sync.WaitGroup
			for range c.transfers {
				transfers.Go(func() { p.pause(t.Context(), c.took, page) })
			}
			transfers.Wait()
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: paused for %v, want %v", c.name, got, c.want)
			}
		}
	})
}

// If each copy had its own start, it would pause for all that was loaded during the earlier ones.
func TestCopiesOfAPhaseShareTheirStart(t *testing.T) {
	t.Parallel()
	var p pacer
	for _, c := range []struct {
		phase     phase
		now, want uint64
	}{
		{phase{2, false}, 10, 10}, {phase{2, false}, 20, 10},
		{phase{2, true}, 30, 30}, {phase{2, true}, 40, 30},
		{phase{3, false}, 50, 50},
	} {
		if got := p.startOf(c.phase, c.now); got != c.want {
			t.Errorf("%+v at %d: started at %d, want %d", c.phase, c.now, got, c.want)
		}
	}
}

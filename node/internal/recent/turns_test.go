package recent

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

func TestWalksTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sources := map[string]*Source{}
		for _, name := range []string{"a", "b", "c"} {
			sources[name] = &Source{cfg: Config{Partitions: 1}}
		}
		take := func(local, remote string) func() {
			return NewPair(Side{Name: local, Source: sources[local]}, Side{Name: remote, Ask: sources[remote].Answer}).TakeTurn(t.Context(), 0)
		}
		take("a", "b") // Its owner crashes.
		time.Sleep(turnLength - time.Second)
		var walking atomic.Int32
		var walkers sync.WaitGroup
		for _, names := range []string{"ab", "ba", "bc", "cb", "ca", "ac"} {
			walkers.Go(func() {
				defer take(names[:1], names[1:])()
				if walking.Add(1) > 1 {
					t.Error("two walks overlap")
				}
				time.Sleep(time.Second)
				walking.Add(-1)
			})
		}
		walkers.Wait()
	})
}

func TestWaitingForATurnIsNotAStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		local := &Source{cfg: Config{Partitions: 1}}
		remote := &Source{cfg: Config{Partitions: 1}}
		pair := NewPair(Side{Name: "a", Source: local}, Side{Name: "b", Ask: remote.Answer})
		time.AfterFunc(turnLength/2, pair.TakeTurn(t.Context(), 0))
		ctx, cancel := timelimit.WithHeartbeat(t.Context(), turnLength/6)
		defer cancel()
		defer pair.TakeTurn(ctx, 0)()
		if err := ctx.Err(); err != nil {
			t.Errorf("after the wait: %v", err)
		}
	})
}

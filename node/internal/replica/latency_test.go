package replica

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// slowStore takes a while to save its metadata.
type slowStore struct {
	kv.Store
	kv.Metadata
	takes time.Duration
	err   error
}

func (s *slowStore) SaveMeta(context.Context, string, []byte) error {
	<-time.After(s.takes)
	return s.err
}

func TestWriteLatency(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := new(slowStore)
		d := NewStallDetector(store, func() {}, new(sync.WaitGroup))
		save := func(takes time.Duration) {
			store.takes = takes
			_ = d.Metadata(store).SaveMeta(t.Context(), "clock", nil)
		}
		wantAfter := func(wait, want time.Duration, state string) {
			t.Helper()
			<-time.After(wait)
			if got := d.WriteLatency(); got != want {
				t.Errorf("%s: got %v, want %v", state, got, want)
			}
		}
		wantAfter(time.Second, 0, "before any save")
		save(10 * time.Millisecond)
		save(30 * time.Millisecond)
		wantAfter(0, 20*time.Millisecond, "after two saves")

		var hanging sync.WaitGroup
		hanging.Go(func() { save(time.Minute) })
		wantAfter(time.Millisecond, 20*time.Millisecond, "a save has just begun")
		wantAfter(2959*time.Millisecond, time.Second, "it hangs")
		wantAfter(7040*time.Millisecond, 10*time.Second, "it is the only recent one")
		hanging.Wait()
		wantAfter(0, time.Minute, "it has finished")

		<-time.After(latencyWindow)
		save(time.Millisecond)
		wantAfter(0, time.Millisecond, "the store has recovered")
		if n := len(d.recent.saves); n != 1 {
			t.Errorf("%d saves are kept, want 1", n)
		}

		store.err = kv.ErrUnavailable
		save(0)
		wantAfter(8*time.Second, 8*time.Second, "saves fail")
	})
}

func TestTypicalLatencyIgnoresOneSlowSave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := new(slowStore)
		d := NewStallDetector(store, func() {}, new(sync.WaitGroup))
		for i, step := range []struct{ takes, want time.Duration }{
			{time.Millisecond, 0},
			{time.Minute, time.Millisecond},
			{time.Second, time.Second},
			{time.Millisecond, time.Millisecond},
		} {
			store.takes = step.takes
			_ = d.Metadata(store).SaveMeta(t.Context(), "clock", nil)
			if got := d.TypicalLatency(); got != step.want {
				t.Errorf("after save %d: got %v, want %v", i, got, step.want)
			}
		}
	})
}

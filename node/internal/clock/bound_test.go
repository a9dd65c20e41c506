package clock

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// slowMeta is metadata of one fact that takes a while to save, the less the later.
type slowMeta struct {
	mu    sync.Mutex // guards what follows
	takes time.Duration
	saved []int64
}

// LoadMeta implements kv.Metadata.
func (m *slowMeta) LoadMeta(context.Context, string) ([]byte, error) { return nil, kv.ErrNotFound }

// SaveMeta implements kv.Metadata.
func (m *slowMeta) SaveMeta(_ context.Context, _ string, data []byte) error {
	m.mu.Lock()
	takes := m.takes
	m.takes /= 2
	m.mu.Unlock()
	time.Sleep(takes) // of the bubble
	m.mu.Lock()
	defer m.mu.Unlock()
	var ms int64
	err := json.Unmarshal(data, &ms)
	m.saved = append(m.saved, ms)
	return err
}

// What is saved of the upper bound never falls, whoever saves and however long it takes,
// or a process that comes later could give stamps again.
func TestUpperBoundOnlyRises(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		meta := &slowMeta{}
		wall := time.Now()
		clock := kv.NewClock(func() time.Time { return wall })
		c, err := newUpperBound(t.Context(), meta, clock)
		if err != nil {
			t.Fatal(err)
		}
		meta.takes = time.Minute
		var raising sync.WaitGroup
		for range 5 {
			wall = wall.Add(time.Second)
			raising.Go(func() {
				if err := c.raise(t.Context()); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		raising.Wait()
		wall = wall.Add(-time.Hour) // the clock is set back
		if err := c.raise(t.Context()); err != nil {
			t.Error(err)
		}
		// Something is saved all the same, or a store that hangs would not be noticed.
		before := len(meta.saved)
		if err := c.beat(t.Context()); err != nil || len(meta.saved) != before+1 || meta.saved[before] != meta.saved[before-1] {
			t.Errorf("saved %v, %v", meta.saved, err)
		}
		meta.saved = meta.saved[:before]
		for i := 1; i < len(meta.saved); i++ {
			if meta.saved[i] <= meta.saved[i-1] {
				t.Fatalf("saved %v", meta.saved)
			}
		}
		if n := len(meta.saved); n < 2 {
			t.Errorf("saved %d times", n)
		}
	})
}

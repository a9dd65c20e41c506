package copying

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestMeterCountsWhatHasArrived(t *testing.T) {
	t.Parallel()
	var m Meter
	now := time.Unix(1e9, 0)
	want := func(step string, done, total int64) {
		t.Helper()
		if got := m.Status(now); got.Done != done || got.Total != total {
			t.Errorf("%s: got %d of %d, want %d of %d", step, got.Done, got.Total, done, total)
		}
	}
	entry := &kv.Entry{Key: []byte("k"), Value: make([]byte, 159)}
	m.Start([]int{1, 2, 3}, Sizes{1: 300})
	want("no source has answered", 0, 0)
	m.Learn(now, Sizes{1: 900, 2: 100, 4: 7000})
	want("one size is unknown", 300, 1500)
	m.Stored(4, entry)
	want("another partition is repaired", 300, 1500)
	m.Stored(2, entry)
	want("a partition has grown", 500, 1600)
	m.Complete([]int{1})
	want("a partition has shrunk", 1100, 1600)
}

func TestRepeatedComparisonIsNoProgress(t *testing.T) {
	t.Parallel()
	var m Meter
	for range 3 {
		for source := range uint64(2) {
			m.Compared(source, 7, []byte("a"))
			m.Compared(source, 7, []byte("b"))
		}
	}
	if got := m.Status(time.Now()).Pages; got != 4 {
		t.Errorf("got %d pages, want 4", got)
	}
}

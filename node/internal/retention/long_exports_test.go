package retention

import (
	"testing"
	"time"
)

func TestExtendedCoversOnlyTheTimeSinceTheExportsStart(t *testing.T) {
	t.Parallel()
	start := ago(3 * time.Hour)
	n := newNode(t)
	n.ExtendForExport(t.Context(), start)
	for since, want := range map[int64]bool{start - 1: false, start: true} {
		if got := n.Extended(since); got != want {
			t.Errorf("%d ms after the start: got %t, want %t", since-start, got, want)
		}
	}
}

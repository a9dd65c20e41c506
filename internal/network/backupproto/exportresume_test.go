package backupproto

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	t.Parallel()
	want := ResumePoint{Partition: 7, Began: time.UnixMilli(1_800_000_000_123)}
	if got, err := ParseResumePoint(want.String()); err != nil || got.Partition != want.Partition || !got.Began.Equal(want.Began) {
		t.Errorf("got %v, want %v: %v", got, want, err)
	}
	for _, text := range []string{"7", "7 today", "x 2026-01-01T00:00:00Z", "-1 2026-01-01T00:00:00Z"} {
		if got, err := ParseResumePoint(text); err == nil {
			t.Errorf("%q was read as %v", text, got)
		}
	}
}

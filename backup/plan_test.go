package backup

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

func TestSlowFullBackupsAreRarer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ took, every, nextFull time.Duration }{
		{time.Second, time.Hour, 24 * time.Hour},
		{4 * time.Minute, time.Minute, 28 * time.Minute},
		{30 * time.Minute, time.Hour, 24 * time.Hour},
		{30 * time.Minute, 5 * time.Minute, 10 * time.Hour},
		{5 * time.Hour, time.Hour, 100 * time.Hour},
		{5 * time.Hour, 5 * time.Minute, 100 * time.Hour},
		{12 * time.Hour, 2 * time.Hour, (12 + 2*(maxLinks-1)) * time.Hour},
		{30 * time.Hour, 3 * time.Hour, maxChainAge},
	} {
		began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		previous := &Backup{Manifest: Manifest{Began: began, Ended: began.Add(c.took)}}
		now := began.Add(max(c.took, c.every))
		for ; ; now = now.Add(c.every) {
			base := baseAfter(previous, &client.Ring{}, now)
			if base == nil {
				break
			}
			if base != previous && now.Sub(base.Began) > maxRebase {
				t.Fatalf("%v: the base is %v old", c, now.Sub(base.Began))
			}
			previous = &Backup{Manifest: Manifest{Began: now}, after: base}
		}
		if got := now.Sub(began); got != c.nextFull || len(previous.chain()) > maxLinks {
			t.Errorf("%v every %v: the next is full after %v and %d links, want %v", c.took, c.every, got, len(previous.chain()), c.nextFull)
		}
	}
}

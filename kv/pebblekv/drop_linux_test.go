package pebblekv

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestDropFreesFullDisk(t *testing.T) {
	t.Parallel()
	const size = 16 << 20
	cfg := dropConfig(vfs.Default)
	cfg.dir = mountSmall(t, size) + "/store"
	s := openIdle(t, cfg)
	stored := untilFull(t, s.Store, newModel(), 20_000, size/20_000)
	s.drop(0, 2, 3)
	for i := range stored / 3 {
		await(t, time.Minute, "free space", func() error { return put(s.Store, wideEntry(stored+i, 20_000)) })
	}
	count(t, s.Store)
}

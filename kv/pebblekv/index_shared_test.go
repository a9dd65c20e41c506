package pebblekv

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestOverwritesShareAChangeRecord(t *testing.T) {
	t.Parallel()
	s := openIndexed(t, crashConfig(vfs.NewMem()))
	s.write(0, 0, 1, 8)
	p := s.e.periods.current.Load().periods[0]
	record := p.written.Load()
	for at := time.Second; at < time.Minute; at += time.Second {
		s.write(at, 0, 1, 8)
		s.wantChanges(at, 1)
		s.wantChanges(at+time.Millisecond, 0)
	}
	if records := p.written.Load() / record; records != 2 {
		t.Errorf("a minute of overwrites has written %d records, want 2", records)
	}
}

func TestOverwriteDoesNotRelyOnAnExactChangeRecord(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	s := openIndexed(t, cfg)
	s.write(time.Second, 0, 1, 8)
	s.write(3*time.Second, 1, 1, 8)
	key := benchEntry(0, 8).Key
	record := appendChangeKey(nil, s.start.UnixMilli(), kv.Partition(key, cfg.partitions), key)
	must(t, s.e.db.Set(record, binary.AppendUvarint(nil, 1000), pebble.Sync)) // 0.7.0 writes this.
	must(t, s.Close())

	reopened := openIndexed(t, cfg)
	reopened.start = s.start
	reopened.write(2*time.Second, 0, 1, 8)
	reopened.wantChanges(2*time.Second, 2)
}

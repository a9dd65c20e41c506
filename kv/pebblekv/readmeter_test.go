package pebblekv

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestBytesReadCountsCachedScansAndTheScrub(t *testing.T) {
	t.Parallel()
	const keys, size = 20, 1000
	cfg := small("/store", vfs.NewMem())
	cfg.partitions = 1
	s := mustOpen(t, cfg)
	defer s.Close()
	for i := range keys {
		if err := put(s, kv.Entry{Key: fmt.Append(nil, i), Value: make([]byte, size), Version: kv.Version{Time: 1}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.now.Load().engine.db.Flush(); err != nil {
		t.Fatal(err)
	}
	for _, cache := range []string{"cold", "warm"} {
		before, _ := statistics{s}.BytesRead()
		if err := s.Scan(t.Context(), 0, nil, func(*kv.Entry) bool { return true }); err != nil {
			t.Fatal(err)
		}
		after, _ := statistics{s}.BytesRead()
		if after-before < keys*size {
			t.Errorf("a scan with a %s cache counts %d bytes, want at least %d", cache, after-before, keys*size)
		}
	}
	_, before := statistics{s}.BytesRead()
	if err := s.scrub(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, after := statistics{s}.BytesRead()
	if after == before {
		t.Error("the scrub counts no paced bytes")
	}
}

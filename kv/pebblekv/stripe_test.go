package pebblekv

import (
	"context"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// The write may be waiting for a disk that hangs.
func TestReadBlockedByAWriteCanBeCancelled(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, crashConfig(vfs.NewCrashableMem()))
	defer s.Close()
	if err := s.Apply(t.Context(), []kv.Entry{{Key: []byte("k"), Version: version(1)}}, nil); err != nil {
		t.Fatal(err)
	}
	e := s.now.Load().engine
	lock := &e.stripes[e.stripe([]byte("k"))]
	lock.lock() // Simulate a writer that waits for the disk.
	if _, cached := s.GetCached([]byte("k"), nil); cached {
		t.Error("GetCached returned an entry that may not be durable")
	}
	if _, cached := s.GetCachedVersion([]byte("k")); cached {
		t.Error("GetCachedVersion returned a version that may not be durable")
	}
	ctx, cancel := context.WithCancel(t.Context())
	read := make(chan error)
	go func() {
		_, err := s.Get(ctx, []byte("k"), nil)
		read <- err
	}()
	cancel()
	if err := <-read; !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled Get = %v; want context.Canceled", err)
	}
	lock.unlock(0)
	if _, err := s.Get(t.Context(), []byte("k"), nil); err != nil {
		t.Errorf("Get after the lock was released = %v; want nil", err)
	}
}

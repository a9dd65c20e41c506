package pebblekv

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// It is not parallel, because it counts the allocations of the process.
func TestLargeValueIsCopiedOnceIntoItsBatch(t *testing.T) {
	s := mustOpen(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	entries := []kv.Entry{{Key: []byte("k"), Version: version(1), Value: make([]byte, 16<<20), Expires: 1 << 50}}
	w := &work{engine: s.now.Load().engine, entries: entries}
	w.place()
	defer w.unlock()
	defer w.closeBatch()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := w.stagePiece(w.places, (*work).applyKey); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 20<<20 {
		t.Errorf("staging 16 MiB has allocated %d MiB", got>>20)
	}
}

func TestLargeValuesWaitForMemoryAndSmallOnesDoNot(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, crashConfig(vfs.NewMem()))
	defer s.Close()
	put := func(ctx context.Context, key string, stamp, size int) error {
		return s.Apply(ctx, []kv.Entry{{Key: []byte(key), Version: version(stamp), Value: make([]byte, size)}}, nil)
	}
	get := func(ctx context.Context, key string) error {
		_, err := s.Get(ctx, []byte(key), nil)
		return err
	}
	e := s.now.Load().engine
	all := int(e.largeBytes())
	if err := errors.Join(put(t.Context(), "large", 1, 1<<20), e.largeReads.Enter(t.Context(), all), e.largeWrites.Enter(t.Context(), all)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(put(t.Context(), "small", 1, 2*maxRow), get(t.Context(), "small")); err != nil {
		t.Error(err)
	}
	operations := map[string]func(context.Context) error{
		"read":      func(ctx context.Context) error { return get(ctx, "large") },
		"write":     func(ctx context.Context) error { return put(ctx, "new", 1, 1<<20) },
		"overwrite": func(ctx context.Context) error { return put(ctx, "large", 2, 1) },
		"listing": func(ctx context.Context) error {
			return indexes{s}.Lookup(ctx, []byte("large"), true, func(*kv.Entry, int) {})
		},
	}
	for name, do := range operations {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if err := do(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s without memory: got %v, want a timeout", name, err)
		}
		cancel()
	}
	e.largeReads.Leave(all)
	e.largeWrites.Leave(all)
	for name, do := range operations {
		if err := do(t.Context()); err != nil {
			t.Errorf("%s = %v; want nil", name, err)
		}
	}
}

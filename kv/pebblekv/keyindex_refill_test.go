package pebblekv

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

// openWithBlankRecord returns a store with one key, whose record is blank and whose entry is not cached.
func openWithBlankRecord(t *testing.T, cfg config) *idleStore {
	t.Helper()
	s := openIdle(t, cfg)
	s.apply([]kv.Entry{entryAt("k", 1, 1)})
	s.apply([]kv.Entry{entryAt("k", 2, 2)})
	s.engine.cached.clear()
	if knownHeads(t, s.Store) != 0 {
		t.Fatal("the record is not blank")
	}
	return s
}

func TestListingThatReadsAnEntryRefillsItsRecord(t *testing.T) {
	t.Parallel()
	s := openWithBlankRecord(t, idleConfig(vfs.NewMem()))
	awaitTrue(t, "the refill", func() bool {
		s.engine.cached.clear() // The preload may have cached the entry.
		must(t, compareKeyIndex(t, s.Store, kv.Range{}))
		return knownHeads(t, s.Store) == 1
	})
	s.apply([]kv.Entry{entryAt("k", 3, 3)})
	must(t, compareKeyIndex(t, s.Store, kv.Range{}))
}

func TestVerificationRefillsBlankRecords(t *testing.T) {
	t.Parallel()
	s := openWithBlankRecord(t, idleConfig(vfs.NewMem()))
	s.verifyAll()
	if knownHeads(t, s.Store) != 1 {
		t.Error("the record is still blank")
	}
	must(t, compareKeyIndex(t, s.Store, kv.Range{}))
}

func TestNearlyFullStoreRefillsNoRecord(t *testing.T) {
	t.Parallel()
	disk := newSizedFS(vfs.NewMem())
	s := openWithBlankRecord(t, idleConfig(disk))
	disk.free.Store(sizedTotal / 8)
	must(t, s.engine.refill([]kv.Entry{{Key: []byte("k")}}))
	if knownHeads(t, s.Store) != 0 {
		t.Error("the refill has used the last free space")
	}
}

func TestRefillQueueIsBounded(t *testing.T) {
	t.Parallel()
	var queue refillQueue
	for range 4 {
		queue.add(make([]byte, maxRefillBytes/2))
	}
	if got := len(queue.take()); got != 2 {
		t.Errorf("%d keys are queued, want 2", got)
	}
}

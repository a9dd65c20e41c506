package pebblekv

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// verifyAll runs the verification to the end of its pass.
func (s *idleStore) verifyAll() {
	s.t.Helper()
	for {
		must(s.t, s.engine.verifyStep(s.t.Context(), func(int64) {}))
		if s.engine.sums.Position() == 0 {
			return
		}
	}
}

// openWithEveryKindOfEntry returns a store with values and tombstones, some of which are internal. One key is "k".
func openWithEveryKindOfEntry(t *testing.T) *idleStore {
	t.Helper()
	s := openIdle(t, idleConfig(vfs.NewMem()))
	s.apply(entriesOf(200, func(i int) kv.Entry {
		e := wideEntry(i, 8)
		if i%3 == 0 {
			e.Key = namespace.Internal.Key(e.Key)
		}
		if i%2 == 0 {
			return deletionOf(e)
		}
		return e
	}))
	s.apply([]kv.Entry{entryAt("k", 5, 5)})
	return s
}

func TestVerificationTrustsACorrectKeyIndex(t *testing.T) {
	t.Parallel()
	s := openWithEveryKindOfEntry(t)
	s.verifyAll()
	if marked := s.engine.markers.written.Load(); marked != 0 {
		t.Errorf("%d partitions were marked", marked)
	}
}

func TestVerificationCorrectsTheKeyIndex(t *testing.T) {
	t.Parallel()
	setHead := func(e *engine, entry kv.Entry) error {
		return e.db.Set(appendKeyRecord(nil, entry.Key), appendRecordedHead(nil, e.epoch, &entry, len(entry.Value)), pebble.Sync)
	}
	key := []byte("k")
	for name, spoil := range map[string]func(*engine) error{
		"an outdated head":          func(e *engine) error { return setHead(e, entryAt("k", 4, 5)) },
		"a record without an entry": func(e *engine) error { return setHead(e, entryAt("ghost", 5, 5)) },
		"a missing record":          func(e *engine) error { return e.db.Delete(appendKeyRecord(nil, key), pebble.Sync) },
		"a lost entry": func(e *engine) error {
			return e.db.Delete(appendEntryKey(nil, kv.Partition(key, e.partitions), key), pebble.Sync)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openWithEveryKindOfEntry(t)
			must(t, spoil(s.engine))
			if compareKeyIndex(t, s.Store, kv.Range{}) == nil {
				t.Fatal("the key index is not wrong")
			}
			s.verifyAll()
			must(t, compareKeyIndex(t, s.Store, kv.Range{})) // The pruning need not have finished.
			checkKeyRecords(t, s.Store)
			if knownHeads(t, s.Store) == 0 {
				t.Error("the heads are not trusted again")
			}
		})
	}
}

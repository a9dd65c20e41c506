package export

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/spill"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// Saved is what an executor keeps for the open snapshots. Only the executor's goroutine may use it, and must close it.
type Saved struct {
	Store   *storage.Store
	Cache   *cache.Cache
	Members *storage.Sender
	// Head is that of the executor's journal.
	Head *format.Head
	// Owner returns the key of a tree, or nil if that is not known.
	Owner   func(collection.TreeID) []byte
	Storage Storage

	open       map[uint64]*snapshot
	forwarding sync.WaitGroup
	waits      waitBudget
	// spillErr is why spilling has failed in this period, or nil.
	spillErr error
}

// snapshot is the executor's side of one Snapshot. Its lastWrite is from when this executor opened it.
type snapshot struct {
	snapshotID
	// heard is the time of the reader's last request.
	heard time.Time
	// behind is a position before which the reader needs nothing.
	behind position
	keys   *outbox
	// stopForwarding is nil if the keys stay in the outbox.
	stopForwarding context.CancelFunc
	// unwritten has the keys that were not yet written back at the opening, which a listing of changes could miss.
	unwritten *spill.Table
	// trees has a savedTree for each tree that has changed, and pages has the earlier contents.
	trees, pages *spill.Table
	pagesChanged bool
	// failure says why the snapshot is lost, or is "".
	failure string
}

// Any reports whether a snapshot is open.
func (all *Saved) Any() bool { return len(all.open) > 0 }

// Bytes returns about how much memory the snapshots take.
func (all *Saved) Bytes() int { return memoryOf(all.tables()) }

// intact yields the snapshots that are not lost.
func (all *Saved) intact() iter.Seq[*snapshot] {
	return func(yield func(*snapshot) bool) {
		for _, s := range all.open {
			if s.failure == "" && !yield(s) {
				return
			}
		}
	}
}

func (all *Saved) tables() (tables []*spill.Table) {
	for s := range all.intact() {
		tables = append(tables, s.tables()...)
	}
	return tables
}

func (s *snapshot) tables() []*spill.Table {
	return append(s.keys.tables(), s.unwritten, s.trees, s.pages)
}

// openSnapshot forwards the saved keys to the node called reader, unless that is "".
func (all *Saved) openSnapshot(id snapshotID, reader string) *snapshot {
	s := &snapshot{
		snapshotID: id,
		heard:      time.Now(),
		keys:       newOutbox(all.Storage),
		unwritten:  all.Storage.newTable(),
		trees:      all.Storage.newTable(),
		pages:      all.Storage.newTable(),
	}
	s.prefix = bytes.Clone(id.prefix)
	s.lastWrite = all.Head.LastWrite
	if reader != "" {
		all.startForwarding(s, reader)
	}
	for _, k := range all.Cache.Keys {
		if k.Dirty && s.wants(k.Entry.Key) {
			s.failOn(s.unwritten.Add(s.positionOf(k.Entry.Key), nil))
		}
	}
	if all.open == nil {
		all.open = map[uint64]*snapshot{}
	}
	all.open[id.id] = s
	return s
}

func (all *Saved) closeSnapshot(id uint64) {
	if s := all.open[id]; s != nil {
		s.release()
		delete(all.open, id)
	}
}

// Close frees all snapshots.
func (all *Saved) Close() {
	for id := range all.open {
		all.closeSnapshot(id)
	}
	all.forwarding.Wait()
}

// Maintain drops the snapshots of silent readers, and those whose disk space is needed. It is called once per period.
func (all *Saved) Maintain() {
	all.spillErr = nil
	for id, s := range all.open {
		if time.Since(s.heard) > format.SnapshotTimeout {
			all.closeSnapshot(id)
		}
	}
	for s := range all.intact() {
		for _, t := range s.tables() {
			s.failOn(t.CheckSpace())
		}
	}
}

// failOn gives up the snapshot, unless err is nil.
func (s *snapshot) failOn(err error) {
	if err != nil && s.failure == "" {
		s.failure = err.Error()
		s.release()
	}
}

func (s *snapshot) release() {
	if s.stopForwarding != nil {
		s.stopForwarding()
	}
	for _, t := range s.tables() {
		t.Close()
	}
}

// wants reports whether the reader has yet to read a stored key.
func (s *snapshot) wants(key []byte) bool {
	db, name := namespace.Split(key)
	return db != namespace.Internal && bytes.HasPrefix(name, s.prefix) && !s.positionOf(key).before(s.behind)
}

// SaveKeys saves the keys that a validated attempt has written. The journal's next commit must be the attempt's.
func (all *Saved) SaveKeys(keys []*cache.Key) {
	if !all.Any() {
		return
	}
	for _, k := range keys {
		if k.Next != nil {
			all.saveKey(k)
		}
	}
	prompt, _ := all.flush(coverage{all.Head.LastWrite, all.Head.Seq + 1})
	all.waits.await(prompt)
}

func (all *Saved) saveKey(k *cache.Key) {
	var entry format.Encoder
	for s := range all.intact() {
		savedEarlier := k.Seq > s.lastWrite
		if savedEarlier || !s.wants(k.Entry.Key) {
			continue
		}
		if entry == nil {
			entry.Entry(&k.Entry)
		}
		s.failOn(s.keys.add(record{s.positionOf(k.Entry.Key), entry}))
	}
	if entry != nil {
		all.limitMemory()
	}
}

// advance forgets what the reader has passed.
func (s *snapshot) advance(to position) {
	if s.behind.before(to) {
		s.behind = to
		s.keys.dropBefore(to)
		s.unwritten.DropBefore(to)
		s.pages.DropBefore(to)
	}
}

// limitMemory spills the snapshots. If that is not possible, it fails the largest until the others fit in memory.
func (all *Saved) limitMemory() {
	if all.spillErr == nil {
		all.spillErr = all.Storage.trim(all.tables())
	}
	for all.spillErr != nil && all.Bytes() > all.Storage.Limit {
		largest := slices.MaxFunc(slices.Collect(all.intact()), func(a, b *snapshot) int {
			return cmp.Compare(memoryOf(a.tables()), memoryOf(b.tables()))
		})
		largest.failOn(fmt.Errorf("transactions have changed more than %d KiB of the data that exports have yet to read, "+
			"and node %s cannot write a temporary file (%w); free some space there, or set TMPDIR",
			all.Storage.Limit>>10, all.Members.Node.Name(), all.spillErr))
	}
}

package txn

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// mapStore is a Substrate that stores values in a map. It refuses the writes of one key.
type mapStore struct {
	NoNode
	mu      sync.Mutex // It serializes DoAll, because the chunks of a batch run concurrently.
	values  map[string][]byte
	refused string
}

func (*mapStore) Name() string { return "n1" }
func (*mapStore) Now() int64   { return 0 }

func (s *mapStore) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	results := make([]kv.Result, len(ops))
	for i, op := range ops {
		name := string(op.Key)
		value, found := s.values[name]
		switch {
		case op.Verb == kv.Get && !found:
			results[i].Err = kv.ErrNotFound
		case op.Verb == kv.Get:
			results[i].Entry.Value = value
		case name == s.refused:
			results[i].Err = kv.ErrFull
		case op.Verb == kv.Put:
			s.values[name] = op.Value
		default:
			next, _, err := storage.Functions()[op.Change.Func](&kv.Entry{Value: value}, op.Change.Args, 0)
			results[i].Err = err
			if err == nil {
				s.values[name] = next.Value
			}
		}
	}
	return results
}

const (
	handedTree = collection.TreeID(1)
	handedSeq  = 2
)

var handedHeader = string(format.HeaderKey(handedTree))

// loggedHandoff returns the successor of an executor that has logged a tree's pages and its handoff to journal 1.
func loggedHandoff(t *testing.T, pages collection.PageID) (*executor, *mapStore) {
	t.Helper()
	head := format.Head{Epoch: 1, Seq: handedSeq - 1}
	store := &mapStore{values: map[string][]byte{string(format.HeadKey(0)): head.Encode()}}
	l := New(Config{Cache: 1 << 20})
	l.Attach(store)
	e := newExecutor(l.endpoints.of(0), &head)
	e.journal.Head = head
	items := new(format.Rope)
	for id := range pages + 1 {
		next := &kv.Entry{Value: make([]byte, 8<<10)}
		if id == 0 {
			next.Value = (&format.TreeHeader{Last: pages, Journal: 1}).Encode()
		}
		items.PageItem(0, &kv.Entry{Key: format.PageKey(nil, handedTree, id), Deleted: true}, next)
	}
	c := e.prepare(items, nil, 0)
	if err := errors.Join(c.Spill(t.Context(), l.store), e.commit(t.Context(), c)); err != nil {
		t.Fatal(err)
	}
	return e, store
}

func TestHeaderOfAHandoffIsStoredAfterAllItsPages(t *testing.T) {
	t.Parallel()
	const pages = 400 // more than replay reads at once, or can cache
	for name, refused := range map[string][]byte{"all succeed": nil, "one fails": format.PageKey(nil, handedTree, pages)} {
		e, store := loggedHandoff(t, pages)
		if err := e.replay(t.Context()); err != nil || store.values[handedHeader] != nil {
			t.Fatalf("%s: replay has stored the header, or failed: %v", name, err)
		}
		if refused != nil {
			store.refused = string(refused)
			e.cache.AddPage(&cache.Page{Slot: cache.Slot{Entry: kv.Entry{Key: refused}, Seq: handedSeq, Dirty: true}})
		}
		err := e.writer.ReleaseAll(t.Context())
		if stored := store.values[handedHeader] != nil; stored != (refused == nil) || stored != (len(e.cache.Pages) == 0) {
			t.Errorf("%s: the header is stored: %t; %d pages are cached; %v", name, stored, len(e.cache.Pages), err)
		}
	}
}

// The previous executor completes the handoff between the reads of the page and of the header.
func TestReplayKeepsNoPageOfATreeThatHasLeft(t *testing.T) {
	t.Parallel()
	e, store := loggedHandoff(t, 1)
	store.values[handedHeader] = append(binary.BigEndian.AppendUint64(nil, handedSeq), (&format.TreeHeader{Last: 1, Journal: 1}).Encode()...)
	if err := e.replay(t.Context()); err != nil || len(e.cache.Pages) != 0 {
		t.Errorf("%d pages are cached: %v", len(e.cache.Pages), err)
	}
}

package txn

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// Release 85f0f7e wrote odd tree IDs, headers without a journal, and small claim numbers.
func TestStoredFormsOfLevel1BelongToJournalZero(t *testing.T) {
	t.Parallel()
	const tree = collection.TreeID(0x3f00_0000_0000_0001)
	stored := []byte{5, 2, 1, 'k'}
	for _, page := range []kv.Entry{{Value: stored}, {Deleted: true}} {
		page.Key = pageKey(nil, tree, 0)
		if f := foreignTree(&page, 3); foreignTree(&page, 0) != nil || f == nil || f.holder != 0 {
			t.Errorf("the header %+v gives %+v", page, f)
		}
	}
	if h, err := decodeHeader(stored); err != nil || !bytes.Equal(h.encode(), stored) {
		t.Errorf("got %+v, %v", h, err)
	}
	if id := (claim.ID{Epoch: 9, Number: 1 << 40}); id.Foreign(0) || !id.Foreign(1) || (claim.ID{}).Foreign(1) {
		t.Error("an old claim belongs to journal 0, and an outgrown key's to any")
	}
	for j := range claim.Journal(claim.Journals) {
		if tree := newTreeID(j); tree == 0 || creatorOf(tree) != j {
			t.Errorf("journal %d has created the tree %x", j, tree)
		}
	}
}

func TestCommitMaySkipSeqsButNoCommit(t *testing.T) {
	t.Parallel()
	stored := &kv.Entry{Value: (&head{epoch: 5, seq: 10}).encode()}
	next := (&head{epoch: 5, seq: 99}).encode()
	for previous, want := range map[byte]error{10: nil, 11: errFenced} {
		if _, _, err := commitHead(stored, [][]byte{next, {previous}}, 0); !errors.Is(err, want) {
			t.Errorf("after seq %d: got %v, want %v", previous, err, want)
		}
	}
	if _, _, err := commitHead(stored, [][]byte{next}, 0); !errors.Is(err, errFenced) {
		t.Errorf("without the previous seq: %v", err)
	}
}

// pageStore adds the writes of pages to a segmentStore. It refuses those of one key.
type pageStore struct {
	segmentStore
	refused string
}

func (pageStore) Now() int64 { return 0 }

func (s pageStore) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	results := s.segmentStore.DoAll(ctx, ops)
	for i, op := range ops {
		if op.Change != nil && string(op.Key) == s.refused {
			results[i].Err = kv.ErrFull
		} else if op.Change != nil {
			next, _, err := writePage(&results[i].Entry, op.Change.Args, 0)
			s.values[string(op.Key)], results[i].Err = next.Value, err
		}
	}
	return results
}

const handedTree, handedSeq = collection.TreeID(1), 2

var handedHeader = pageKey(nil, handedTree, 0)

// loggedHandoff returns the successor of an executor that has logged a tree's pages and its handoff to journal 1.
func loggedHandoff(store pageStore, pages collection.PageID) *executor {
	l := New(Config{Cache: 1 << 20})
	l.Attach(store)
	e, w := newExecutor(l.endpoints.of(0), &head{epoch: 1}), &workspace{cache: &cache{attempt: 1}}
	for id := range pages + 1 {
		next := &kv.Entry{Key: pageKey(nil, handedTree, id), Value: make([]byte, 8<<10)}
		if id == 0 {
			next.Value = (&header{last: pages, journal: 1}).encode()
		}
		w.pages = append(w.pages, &slot{entry: kv.Entry{Key: next.Key, Deleted: true}, next: next})
	}
	e.journal.seq = handedSeq - 1
	c := e.prepare(w.changes(), nil, 0)
	for i := range c.spilled.count {
		store.values[string(c.spilled.key(i))] = c.contents.take(segmentBytes)
	}
	e.journal.head, _ = decodeHead(c.encode())
	return e
}

func newPageStore(refused []byte) pageStore {
	return pageStore{segmentStore{values: map[string][]byte{}}, string(refused)}
}

func TestHeaderOfAHandoffIsStoredAfterAllItsPages(t *testing.T) {
	t.Parallel()
	const pages = 400 // more than replay reads at once, or can cache
	for name, refused := range map[string][]byte{"all succeed": nil, "one fails": pageKey(nil, handedTree, pages)} {
		store := newPageStore(nil)
		e := loggedHandoff(store, pages)
		if err := e.replay(t.Context()); err != nil || store.values[string(handedHeader)] != nil {
			t.Fatalf("%s: replay has stored the header, or failed: %v", name, err)
		}
		if refused != nil {
			store.refused = string(refused)
			e.l.Attach(store)
			e.cache.addPage(&slot{entry: kv.Entry{Key: refused}, seq: handedSeq, dirty: true})
		}
		job := e.planWriteBack(true, nil)
		job.run(t.Context(), e.l)
		e.finishWriteBack(job)
		if stored := store.values[string(handedHeader)] != nil; stored != (refused == nil) || stored != (len(e.cache.pages) == 0) {
			t.Errorf("%s: the header is stored: %t; %d pages are cached", name, stored, len(e.cache.pages))
		}
	}
}

// The previous executor completes the handoff between the reads of the page and of the header.
func TestReplayKeepsNoPageOfATreeThatHasLeft(t *testing.T) {
	t.Parallel()
	store := newPageStore(nil)
	e := loggedHandoff(store, 1)
	store.values[string(handedHeader)] = append(binary.BigEndian.AppendUint64(nil, handedSeq), (&header{last: 1, journal: 1}).encode()...)
	if err := e.replay(t.Context()); err != nil || len(e.cache.pages) != 0 {
		t.Errorf("%d pages are cached: %v", len(e.cache.pages), err)
	}
}

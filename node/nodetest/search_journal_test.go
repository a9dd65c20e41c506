package nodetest

import (
	"bytes"
	"context"
	"encoding/binary"
	"math"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// journalAudit checks that an executor gives up a change that it has logged only after the stores have confirmed it, or have
// shown that its claim is gone. Clients notice a violation only if the executor crashes before its next write-back.
//
// It sees only the executors' operations and their results. It is safe for concurrent use, and checks nothing if it is nil.
type journalAudit struct {
	t testing.TB

	mu       sync.Mutex // guards what follows
	heads    map[executorID]format.Head
	segments segmentCopies
	// claims has the highest confirmed seq under each claim of a key, or claimGone.
	claims map[string]map[claim.ID]uint64
	// pages has the highest confirmed seq of each page.
	pages map[string]uint64
}

const claimGone = math.MaxUint64

type executorID struct {
	headKey string
	epoch   uint64
}

// segmentCopies serves reads of all segments that were ever stored.
type segmentCopies struct {
	storage.Node
	values map[string][]byte
}

func (s segmentCopies) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	for i := range ops {
		results[i].Entry.Value = s.values[string(ops[i].Key)]
	}
	return results
}

func newJournalAudit(t testing.TB) *journalAudit {
	return &journalAudit{
		t:        t,
		heads:    map[executorID]format.Head{},
		segments: segmentCopies{values: map[string][]byte{}},
		claims:   map[string]map[claim.ID]uint64{},
		pages:    map[string]uint64{},
	}
}

// observe takes operations and their results before their executor does.
func (a *journalAudit) observe(ops []kv.Op, results []kv.Result) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range ops {
		op := &ops[i]
		r := &results[i]
		key := string(op.Key)
		switch {
		case isCommit(op): // Even one that has failed may take effect.
			a.checkCommit(op)
		case isClaim(op):
			a.noteClaim(key, &op.Entry)
		case op.Verb == kv.Get:
			a.noteRead(op, r)
		case r.Err != nil:
		case op.Verb == kv.Put && usesSegment(op):
			a.segments.values[key] = bytes.Clone(op.Value)
		case calls(op, "page"):
			a.pages[key] = max(a.pages[key], binary.BigEndian.Uint64(op.Change.Args[0]))
		case calls(op, "key"):
			id := a.noteClaim(key, &kv.Entry{ContentType: string(op.Change.Args[0])})
			if storage.ClaimLost(r) {
				a.claims[key][id] = claimGone
			}
		}
	}
}

func (a *journalAudit) noteClaim(key string, stored *kv.Entry) claim.ID {
	c, _ := claim.Parse(stored)
	if a.claims[key] == nil {
		a.claims[key] = map[claim.ID]uint64{}
	}
	a.claims[key][c.ID] = max(a.claims[key][c.ID], c.Seq)
	return c.ID
}

// noteRead records the claims that a quorum read has not found.
func (a *journalAudit) noteRead(op *kv.Op, r *kv.Result) {
	if op.Need == 1 || storage.ReadError(r) != nil {
		return
	}
	found, _ := claim.Parse(&r.Entry)
	known := a.claims[string(op.Key)]
	for id := range known {
		if id != found.ID {
			known[id] = claimGone
		}
	}
}

// checkCommit checks the changes that a commit gives up, which are in its executor's previous head.
func (a *journalAudit) checkCommit(op *kv.Op) {
	next, err := format.DecodeHead(bytes.Clone(op.Change.Args[0]))
	if err != nil {
		a.t.Errorf("decode a commit to %q: %v", op.Key, err)
		return
	}
	id := executorID{string(op.Key), next.Epoch}
	previous := a.heads[id]
	a.heads[id] = next
	if next.KeysThrough == previous.KeysThrough && next.PagesThrough == previous.PagesThrough {
		return
	}
	for _, it := range a.items(&previous) {
		if it.Seq > next.Epoch && a.loses(&next, &it) {
			a.t.Errorf("commit %d to %q gives up the change of %q in commit %d, want it written back first", next.Seq, op.Key, it.Entry.Key, it.Seq)
			return
		}
	}
}

// loses reports whether a replay of a head would skip a change that the stores have not confirmed.
func (a *journalAudit) loses(h *format.Head, it *format.Item) bool {
	switch it.Kind {
	case format.KeyItem:
		return it.Seq <= h.KeysThrough && it.Seq > a.claims[string(it.Entry.Key)][it.Claim]
	case format.PageItem:
		return it.Seq <= h.PagesThrough && it.Seq > a.pages[string(it.Entry.Key)]
	}
	return false
}

func (a *journalAudit) items(h *format.Head) []format.Item {
	j := journal.New(&storage.Store{Node: a.segments}, 0, h)
	j.Head = *h
	log := j.NewReader()
	var all []format.Item
	for {
		items, err := log.Next(context.Background())
		if err != nil {
			a.t.Errorf("read the records of commit %d from the confirmed segments: %v", h.Seq, err)
		}
		if len(items) == 0 {
			return all
		}
		all = append(all, items...)
	}
}

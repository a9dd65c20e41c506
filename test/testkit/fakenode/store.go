package fakenode

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// Store holds the entries of a Node, with their tombstones and claims.
type Store struct {
	// AfterScan, if set, is called after each scan of a range by a transaction.
	AfterScan atomic.Pointer[func()]

	placement *ring.Ring
	functions map[string]kv.Func
	now       func() time.Time
	versionOf func(n uint64) kv.Version
	gate      claim.Gate

	Mu sync.Mutex // guards the fields below
	// Entries has the clients' keys, and Internal has the others, such as those of journals.
	Entries, Internal map[string]kv.Entry
	// Fail, if set, is called with Mu held before each operation on a client's key. Its error fails the operation.
	Fail                         func(ctx context.Context, op *kv.Op) error
	clientWrites, internalWrites uint64
}

func newStore(placement *ring.Ring, functions map[string]kv.Func, opts Options) *Store {
	s := &Store{
		placement: placement,
		functions: functions,
		now:       opts.Now,
		versionOf: opts.VersionOf,
		Entries:   map[string]kv.Entry{},
		Internal:  map[string]kv.Entry{},
	}
	if s.now == nil {
		s.now = time.Now
	}
	if s.versionOf == nil {
		s.versionOf = s.versionByClock
	}
	return s
}

// Ring returns the placement of keys.
func (s *Store) Ring() *ring.Ring { return s.placement }

// Live returns the clients' entries that are neither deleted nor expired, by key.
func (s *Store) Live() []kv.Entry {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	var live []kv.Entry
	for _, e := range s.Entries {
		if e.Live(s.now().UnixMilli()) {
			live = append(live, e)
		}
	}
	slices.SortFunc(live, func(a, b kv.Entry) int { return bytes.Compare(a.Key, b.Key) })
	return live
}

// perform does what a key's coordinator would.
func (s *Store) perform(ctx context.Context, op *kv.Op) kv.Result {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if err := ctx.Err(); err != nil {
		return kv.Result{Err: err}
	}
	if s.Fail != nil && !isInternal(op.Key) {
		if err := s.Fail(ctx, op); err != nil {
			return kv.Result{Err: err}
		}
	}
	old, found := s.entriesFor(op.Key)[string(op.Key)]
	now := s.now().UnixMilli()
	if op.Verb != kv.Get {
		old.Deleted = old.Deleted || !found
		return s.write(op, &old, now)
	}
	old.Value = bytes.Clone(old.Value)
	if !found || !old.Live(now) {
		return kv.Result{Entry: old, Err: kv.ErrNotFound}
	}
	return kv.Result{Entry: old, Existed: true}
}

func (s *Store) write(op *kv.Op, old *kv.Entry, now int64) (result kv.Result) {
	if !op.Blind {
		old, result.Err = s.gate.Admit(op, old, now)
		if result.Err != nil {
			return result
		}
	}
	result.Existed = old.Live(now)
	if op.If != nil && !op.If.Holds(old, now) {
		return kv.Result{Entry: *old, Existed: result.Existed, Err: kv.ErrPrecondition}
	}

	next := &op.Entry
	var answer []byte
	switch op.Verb {
	case kv.Delete:
		next = nil
	case kv.Update:
		if !result.Existed {
			old = nil
		}
		next, answer, result.Err = s.functions[op.Change.Func](old, op.Change.Args, now)
		if result.Err != nil || next == old {
			result.Entry.Value = bytes.Clone(answer)
			return result
		}
	}

	stored := kv.Entry{Key: bytes.Clone(op.Key), Version: s.nextVersion(op.Key), Deleted: next == nil}
	if next != nil {
		stored.Value = bytes.Clone(next.Value)
		stored.ContentType = next.ContentType
		stored.Expires = cmp.Or(op.Expires, next.Expires)
	}
	s.entriesFor(op.Key)[string(op.Key)] = stored
	result.Entry = stored
	result.Entry.Value = bytes.Clone(answer)
	return result
}

func (s *Store) entriesFor(key []byte) map[string]kv.Entry {
	if isInternal(key) {
		return s.Internal
	}
	return s.Entries
}

// nextVersion counts the writes of journals separately, so that the versions of clients' keys do not depend on timing.
func (s *Store) nextVersion(key []byte) kv.Version {
	if isInternal(key) {
		s.internalWrites++
		return s.versionByClock(s.internalWrites)
	}
	s.clientWrites++
	return s.versionOf(s.clientWrites)
}

func (s *Store) versionByClock(n uint64) kv.Version {
	return kv.Version{Time: uint64(s.now().UnixMilli())<<16 + n, Node: 7}
}

// list returns a page of stored entries in the order of partition and key, as a node does. Its cursor is the next key.
func (s *Store) list(req node.ListRequest) node.Page {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	order := func(a, b []byte) int {
		return cmp.Or(cmp.Compare(s.placement.Partition(a), s.placement.Partition(b)), bytes.Compare(a, b))
	}
	entries := s.Entries
	if req.DB == int(namespace.Internal) {
		entries = s.Internal
	}
	var wanted []kv.Entry
	for _, e := range entries {
		db, key := namespace.Split(e.Key)
		inDatabase := req.DB == int(db) || req.DB == node.AllDatabases
		afterCursor := req.Cursor == "" || order(e.Key, []byte(req.Cursor)) >= 0
		remains := afterCursor && s.placement.Partition(e.Key) >= req.From
		if inDatabase && remains && e.Live(s.now().UnixMilli()) && bytes.HasPrefix(key, req.Prefix) {
			wanted = append(wanted, e)
		}
	}
	slices.SortFunc(wanted, func(a, b kv.Entry) int { return order(a.Key, b.Key) })

	page := node.Page{Complete: true}
	for _, e := range wanted {
		if len(page.Entries) == req.Limit {
			page.Complete = false
			page.Cursor = string(e.Key)
			page.Next = s.placement.Partition(e.Key)
			break
		}
		db, key := namespace.Split(e.Key)
		e.Key = key
		page.Entries = append(page.Entries, node.Listed{Entry: e, Size: len(e.Value), DB: int(db)})
	}
	return page
}

func isInternal(key []byte) bool { return namespace.Of(key) == namespace.Internal }

func storedKey(e *node.Listed) []byte { return namespace.ID(e.DB).Key(e.Key) }

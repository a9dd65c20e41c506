package journal

import (
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

const (
	ownJournal, otherJournal claim.Journal     = 1, 2
	someTree, otherTree      collection.TreeID = 3, 5
	ampleCache                                 = 1 << 30
)

var (
	someHeader = string(format.HeaderKey(someTree))
	somePage   = string(format.PageKey(nil, someTree, 1))
	otherPage  = string(format.PageKey(nil, otherTree, 1))
	// handedOff is a header that gives its tree to otherJournal.
	handedOff = string((&format.TreeHeader{Last: 1, Journal: otherJournal}).Encode())
	// spilling is too long for the head.
	spilling = strings.Repeat("x", tailBytes)
)

// values has the values of keys and pages.
type values map[string]string

// testExecutor drives the package as an executor does. The test decides when a write-back runs.
type testExecutor struct {
	Replay
	t      *testing.T
	stores *fakeStores

	cacheLimit int
	now        int64
	// pinned is the key that a background run needs.
	pinned    string
	lastClaim uint64
	// spawned has the write-backs that have started, but not run.
	spawned []func()

	log          strings.Builder
	leftTrees    []collection.TreeID
	changedPages []string
}

// firstExecutor returns the executor of a new journal.
func firstExecutor(t *testing.T) *testExecutor {
	t.Helper()
	e := fenceWith(t, &fakeStores{entries: map[string]kv.Entry{}})
	must(t, e.takeOver())
	return e
}

// fenceWith returns an executor that has fenced the journal, but not replayed it.
func fenceWith(t *testing.T, stores *fakeStores) *testExecutor {
	t.Helper()
	stores.before = nil
	e := &testExecutor{t: t, stores: stores, cacheLimit: ampleCache}
	store := &storage.Store{Node: stores, MaxValue: 1 << 20, Memory: work.NewPool(func() int { return 1 << 30 })}
	head, err := store.ReadHead(t.Context(), ownJournal)
	must(t, err)
	e.Replay = Replay{
		Store:       store,
		Journal:     New(store, ownJournal, &head),
		Cache:       cache.New(),
		Sessions:    session.NewTable("n1"),
		Logger:      hclog.New(&hclog.LoggerOptions{Output: &e.log}),
		CacheLimit:  func() int { return e.cacheLimit },
		PageChanged: func(page *kv.Entry) { e.changedPages = append(e.changedPages, string(page.Key)) },
	}
	e.Writer = NewWriter(WriterConfig{
		Store:      store,
		Cache:      e.Cache,
		Journal:    e.Journal,
		Sessions:   e.Sessions,
		Space:      NewSpaceEstimate(SpaceConfig{}),
		Logger:     e.Logger,
		Now:        func() int64 { return e.now },
		CacheLimit: e.CacheLimit,
		Spawn:      func(run func()) { e.spawned = append(e.spawned, run) },
		Pinned:     func(key string) bool { return key == e.pinned },
		PagesFreed: func() bool { return false },
		TreeLeft:   func(tree collection.TreeID) { e.leftTrees = append(e.leftTrees, tree) },
	})
	_, err = e.Journal.Fence(t.Context(), "n1")
	must(t, err)
	return e
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("got %v, want no error", err)
	}
}

// successor ends the faults of the stores, and returns the next executor before its replay.
func (e *testExecutor) successor() *testExecutor {
	e.t.Helper()
	return fenceWith(e.t, e.stores)
}

// takeOver replays the journal, and releases its keys.
func (e *testExecutor) takeOver() error {
	if err := e.Run(e.t.Context()); err != nil {
		return err
	}
	return e.Writer.ReleaseKeys(e.t.Context())
}

func (e *testExecutor) read(name string) *kv.Result {
	entry, err := e.stores.do(new(storage.GetOp([]byte(name))))
	return &kv.Result{Entry: entry, Err: err}
}

// key returns a cached key, which it claims if necessary.
func (e *testExecutor) key(name string) *cache.Key {
	if e.Cache.Keys[name] == nil {
		k, _ := cache.ReadKey([]byte(name), e.read(name))
		e.lastClaim++
		c := claim.Claim{ID: claim.ID{Epoch: e.Journal.Epoch, Number: ownJournal.Mark(e.lastClaim)}, Entry: k.Entry}
		e.stores.set(name, new(c.Stored()))
		k.Hold(c.ID, 0)
		e.Cache.AddKey(k)
	}
	return e.Cache.Keys[name]
}

func (e *testExecutor) page(name string) *cache.Page {
	if e.Cache.Pages[name] == nil {
		e.Cache.AddPage(cache.ReadPage([]byte(name), e.read(name)))
	}
	return e.Cache.Pages[name]
}

// commit runs a transaction. Without writes, it only drops the records that are written back.
func (e *testExecutor) commit(writes values) {
	e.t.Helper()
	e.Cache.Attempt++
	var keys []*cache.Key
	var pages []*cache.Page
	for _, name := range slices.Sorted(maps.Keys(writes)) {
		next := &kv.Entry{Key: []byte(name), Value: []byte(writes[name]), Version: kv.Version{Time: e.Journal.Seq, Node: 1}}
		if isPage(name) {
			e.page(name).Next = next
			pages = append(pages, e.page(name))
		} else {
			e.key(name).Next = next
			keys = append(keys, e.key(name))
		}
	}
	e.commitRecord(Record{Items: e.Cache.Changes(keys, pages)})
	for _, k := range keys {
		e.Cache.CommitKey(k, e.Journal.Seq)
	}
	for _, p := range pages {
		e.Cache.CommitPage(p, e.Journal.Seq)
	}
}

func (e *testExecutor) commitRecord(r Record) {
	e.t.Helper()
	ctx := e.t.Context()
	c := e.Journal.Prepare(r)
	must(e.t, c.Spill(ctx, e.Store))
	must(e.t, e.Journal.Commit(ctx, c))
	must(e.t, storage.FirstError(e.Store.DoAll(ctx, e.Journal.TakeGarbage())))
}

// commitBusy writes twice, so that the next write-back keeps the claims.
func (e *testExecutor) commitBusy(writes values) {
	e.t.Helper()
	e.commit(writes)
	e.commit(writes)
}

func (e *testExecutor) startCheckpoint() {
	e.Writer.Hurry(true)
	e.Writer.Start(e.t.Context())
}

// runWriteBack performs the writes of the write-back that has started, if there is one.
func (e *testExecutor) runWriteBack() {
	if len(e.spawned) > 0 {
		e.spawned[0]()
		e.spawned = e.spawned[1:]
	}
}

func (e *testExecutor) finishWriteBack() {
	e.runWriteBack()
	select {
	case wb := <-e.Writer.Finished():
		e.Writer.Finish(wb)
	default:
	}
	e.Cache.Check()
}

func (e *testExecutor) checkpoint() {
	e.startCheckpoint()
	e.finishWriteBack()
}

// resultIDs returns the requests whose results the executor keeps, in order.
func (e *testExecutor) resultIDs() []uint64 {
	var ids []uint64
	for _, r := range e.Sessions.LoggedThrough(math.MaxUint64) {
		ids = append(ids, r.ID)
	}
	slices.Sort(ids)
	return ids
}

func loggedResult(id uint64, size int) format.LoggedResult {
	return format.LoggedResult{Session: 1, Result: format.Result{ID: id, Data: make([]byte, size)}}
}

func resultItem(id uint64, size int) *format.Rope {
	items := new(format.Rope)
	items.ResultItem(new(loggedResult(id, size)))
	return items
}

func (e *testExecutor) expectStored(want values) {
	e.t.Helper()
	for name, value := range want {
		if got := e.stores.value(name); got != value {
			e.t.Errorf("the stores have %q = %.20q (%d bytes), want %.20q (%d bytes)", name, got, len(got), value, len(value))
		}
	}
}

func (e *testExecutor) expectClaimed(name string, want bool) {
	e.t.Helper()
	if got := e.stores.claimOf(name) != (claim.ID{}); got != want {
		e.t.Errorf("%q has a stored claim: %t, want %t", name, got, want)
	}
}

func (e *testExecutor) expectCached(name string, want bool) {
	e.t.Helper()
	if got := e.Cache.Keys[name] != nil || e.Cache.Pages[name] != nil; got != want {
		e.t.Errorf("%q is cached: %t, want %t", name, got, want)
	}
}

// expectRecovered completes the takeover, writes everything back, and checks the stores.
func (e *testExecutor) expectRecovered(want values) {
	e.t.Helper()
	must(e.t, e.takeOver())
	must(e.t, e.Writer.ReleaseAll(e.t.Context()))
	e.expectStored(want)
}

// expectAfterCrash lets the journal drop all that it may, and checks what a successor then recovers.
func (e *testExecutor) expectAfterCrash(want values) {
	e.t.Helper()
	e.stores.fail()
	e.commit(nil)
	e.successor().expectRecovered(want)
}

// expectResults completes the takeover, and checks which requests have results.
func (e *testExecutor) expectResults(want ...uint64) {
	e.t.Helper()
	must(e.t, e.takeOver())
	if got := e.resultIDs(); !slices.Equal(got, want) {
		e.t.Errorf("the requests %v have results, want %v", got, want)
	}
}

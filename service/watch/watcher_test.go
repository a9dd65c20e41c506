package watch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// single is a cluster of one member, whose committed entries the test sets.
type single struct {
	Node
	hub     *Hub
	mu      sync.Mutex
	entries map[string]kv.Entry
}

func newSingle(t testing.TB) *single {
	n := &single{hub: New(), entries: map[string]kv.Entry{}}
	n.hub.Attach(n)
	var running sync.WaitGroup
	running.Go(func() { n.hub.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return n
}

func (*single) HoldTombstones()                              {}
func (*single) PinTombstones() (int64, func())               { return 0, func() {} }
func (*single) Members() ([]string, int)                     { return []string{"n"}, 0 }
func (*single) Flushes() (f [namespace.Databases]uint64)     { return f }
func (*single) History() string                              { return "c" }
func (*single) LastBackdated(context.Context) (int64, error) { return 0, nil }
func (*single) Evicts() bool                                 { return false }
func (*single) Enabled() error                               { return nil }
func (*single) Name() string                                 { return "n" }
func (*single) Now() int64                                   { return time.Now().UnixMilli() }

func (*single) HasReplica(_ string, key []byte) bool {
	return strings.HasPrefix(string(key), "replicated")
}

func (n *single) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	n.mu.Lock()
	defer n.mu.Unlock()
	replies := make([]node.Reply, len(ops))
	for i := range ops {
		replies[i].Entry = n.entries[string(ops[i].Key)]
		if replies[i].Entry.Key == nil {
			replies[i].Err = kv.ErrNotFound
		}
		replies[i].Entry.Value = bytes.Clone(replies[i].Entry.Value)
	}
	return replies
}

func (n *single) List(context.Context, node.ListRequest) (node.Page, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	page := node.Page{Complete: true}
	for _, e := range n.entries {
		page.Entries = append(page.Entries, node.Listed{Entry: e})
	}
	return page, nil
}

func (n *single) entry(key string, value []byte) kv.Entry {
	return kv.Entry{Key: []byte(key), Value: value, Version: kv.Version{Time: kv.Reading(n.Now()), Node: 1}}
}

func (n *single) commit(e kv.Entry) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.entries[string(e.Key)] = e
}

func (n *single) watchAll(t *testing.T) *Watcher {
	w, err := n.hub.Watch(t.Context(), Options{Scope: Scope{Prefix: true}})
	if err != nil {
		t.Fatal(err)
	}
	if events, err := w.Next(t.Context(), nil); err != nil || events[0].Kind != client.EventSynced {
		t.Fatal(events, err)
	}
	return w
}

// puts returns the keys that a watcher receives before it is idle.
func puts(t *testing.T, w *Watcher) map[string]bool {
	for keys := map[string]bool{}; ; {
		events, err := w.Next(t.Context(), nil)
		if err != nil {
			t.Error(err)
			return keys
		}
		for _, e := range events {
			if e.Kind == client.EventPut {
				keys[string(e.Change.Key)] = true
			}
			if e.Kind == client.EventProgress {
				return keys
			}
		}
	}
}

func TestStalledWatcherIsBoundedAndCatchesUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys = 1500
		n, value := newSingle(t), make([]byte, 4<<10)
		stalled, prompt := n.watchAll(t), n.watchAll(t)
		received := make(chan int, 1)
		go func() { received <- len(puts(t, prompt)) }()
		for i := range keys {
			e := n.entry(fmt.Sprintf("%01000d", i), value)
			n.commit(e)
			n.hub.Committed(&e)
			synctest.Wait()
			if stalled.held > maxHeld || len(stalled.changes)*1000 > maxQueueBytes {
				t.Fatalf("the stalled watcher holds %d keys and %d bytes", len(stalled.changes), stalled.held)
			}
		}
		if first, second := <-received, len(puts(t, stalled)); first != keys || second != keys {
			t.Errorf("the prompt watcher got %d keys and the stalled one %d, want %d", first, second, keys)
		}
	})
}

func TestHintBeforeCommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSingle(t)
		w, late, never := n.watchAll(t), n.entry("late", nil), n.entry("never", nil)
		n.hub.Applied([]kv.Entry{late, never}, []kv.Applied{{Held: late.Version}, {Held: never.Version}})
		time.AfterFunc(2*time.Second, func() { n.commit(late) }) // without another hint
		if got := puts(t, w); len(got) != 1 || !got["late"] {
			t.Errorf("got %v, want only the committed key", got)
		}
	})
}

// rewriting is a node whose reads write their keys and then fail, as those of claimed keys do on a full store.
type rewriting struct {
	*single
	reads atomic.Uint64
}

const endlessReads = 1000

func (n *rewriting) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	if count := n.reads.Add(1); count < endlessReads {
		e := n.entry(string(ops[0].Key), nil)
		e.Version.Time += count
		n.hub.Committed(&e)
		synctest.Wait() // for the hint to arrive
	}
	return []node.Reply{{Result: kv.Result{Err: kv.ErrFull}}}
}

func TestFailedReadThatCausesAHintIsNotRepeatedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &rewriting{single: newSingle(t)}
		n.hub.Attach(n)
		n.watchAll(t)
		n.hub.Committed(new(n.entry("key", nil)))
		<-time.After(10 * tickEvery)
		if reads := n.reads.Load(); reads == 0 || reads > 12 {
			t.Errorf("the key was read %d times in ten ticks", reads)
		}
	})
}

func TestBackupHintsShareAPoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSingle(t)
		if _, err := n.hub.source.serve(t.Context(), &request{Node: "other", Open: true, Scopes: []wireScope{{Prefix: true}}}); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			keys []string
			wait time.Duration
		}{{[]string{"replicated1", "replicated2"}, backupDelay}, {[]string{"replicated1", "elsewhere"}, 0}, {[]string{"replicated1"}, backupDelay}} {
			for _, key := range step.keys {
				n.hub.Applied([]kv.Entry{n.entry(key, nil)}, make([]kv.Applied, 1))
			}
			began := time.Now()
			r, err := n.hub.source.serve(t.Context(), &request{Node: "other"})
			if waited := time.Since(began); err != nil || len(r.Hints) != len(step.keys) || waited != step.wait {
				t.Errorf("%q: %d hints after %v, %v; want all after %v", step.keys, len(r.Hints), waited, err, step.wait)
			}
		}
	})
}

func TestWatchThatNeedsAnImpossibleListingDoesNotStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSingle(t)
		n.hub.NoScan = true
		prefix := Scope{Prefix: true}
		for opts, want := range map[Options]error{
			{Scope: prefix}: kv.ErrNoScan,
			{Scope: prefix, Resume: true, SkipScan: true}: kv.ErrNoScan,
			{Scope: prefix, SkipScan: true}:               nil,
			{Scope: Scope{Key: "k"}, Resume: true}:        nil,
		} {
			if _, err := n.hub.Watch(t.Context(), opts); !errors.Is(err, want) {
				t.Errorf("%+v: got %v, want %v", opts, err, want)
			}
		}
	})
}

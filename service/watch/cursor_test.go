package watch

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// nextEvent returns the first of a watcher's next events.
func nextEvent(t *testing.T, w *Watcher) Event {
	t.Helper()
	events, err := w.Next(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return events[0]
}

// unreadable is a node whose reads fail.
type unreadable struct{ *single }

func (unreadable) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i := range replies {
		replies[i].Err = peer.ErrUnavailable
	}
	return replies
}

func TestCursorDoesNotPassAChangeThatCannotBeRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := unreadable{newSingle(t)}
		n.hub.Attach(n)
		w := n.watchAll(t)
		written := Cursor(n.Now())
		n.hub.Committed(new(n.entry("k", nil)))
		time.Sleep(time.Minute)
		if cursor := nextEvent(t, w).Cursor.timeIn(historyOf("c")); cursor > written {
			t.Errorf("the cursor is %d ms past an undelivered change", cursor-written)
		}
	})
}

// partitioned is a node that cannot reach the other two members.
type partitioned struct{ *single }

func (partitioned) Members() ([]string, int)                              { return []string{"n", "n2", "n3"}, 1 }
func (partitioned) Carry(context.Context, string, string, any, any) error { return peer.ErrUnavailable }

func TestCursorStandsStillWhileAMajorityIsSilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := partitioned{newSingle(t)}
		n.hub.Attach(n)
		w := n.watchAll(t)
		if cursor := nextEvent(t, w).Cursor.timeIn(historyOf("c")); cursor != w.started {
			t.Errorf("the cursor has advanced by %d ms", cursor-w.started)
		}
	})
}

// backdated is a node on which an import has stored keys under their old versions.
type backdated struct {
	*single
	imported int64
}

func (n backdated) LastBackdated(context.Context) (int64, error) { return n.imported, nil }

func TestResumingFromBeforeAnImportOfOldVersionsResyncs(t *testing.T) {
	t.Parallel()
	for offset, wantResync := range map[int64]bool{-1000: true, 1000: false} {
		synctest.Test(t, func(t *testing.T) {
			n := backdated{single: newSingle(t), imported: time.Now().Add(-time.Minute).UnixMilli()}
			n.hub.Attach(n)
			w, err := n.hub.Watch(t.Context(), Options{Scope: Scope{Prefix: true}, Resume: true, Cursor: Cursor(n.imported + offset)})
			if err != nil {
				t.Fatal(err)
			}
			if kind := nextEvent(t, w).Kind; (kind == client.EventResync) != wantResync {
				t.Errorf("with a cursor %+d ms from the import, the first event is %s", offset, kind)
			}
		})
	}
}

// regenerated is a node whose cluster can start a new generation, as after a forced removal.
type regenerated struct {
	*single
	forced atomic.Bool
}

func (n *regenerated) History() string {
	if n.forced.Load() {
		return "next"
	}
	return n.single.History()
}

func TestOpenWatchResyncsInANewGeneration(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &regenerated{single: newSingle(t)}
		n.hub.Attach(n)
		w := n.watchAll(t)
		n.forced.Store(true)
		if kind := nextEvent(t, w).Kind; kind != client.EventResync {
			t.Errorf("the next event is %s, want %s", kind, client.EventResync)
		}
	})
}

package watch

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// paired is a node whose only member is another hub.
type paired struct {
	*single
	other    *Hub
	sent     atomic.Int64 // scopes
	listings atomic.Int64
	endless  atomic.Bool // a listing of all keys never completes
}

func newPaired(t *testing.T) *paired {
	n := &paired{single: newSingle(t), other: newSingle(t).hub}
	n.hub.Attach(n)
	return n
}

func (*paired) Members() ([]string, int) { return []string{"other"}, 0 }

func (n *paired) List(ctx context.Context, req node.ListRequest) (node.Page, error) {
	n.listings.Add(1)
	defer time.Sleep(10 * time.Millisecond)
	if n.endless.Load() && len(req.Prefix) == 0 {
		return node.Page{Cursor: "more"}, nil
	}
	return n.single.List(ctx, req)
}

func (n *paired) Carry(ctx context.Context, _, question string, in, out any) error {
	req := in.(request)
	n.sent.Add(int64(len(req.Scopes) + len(req.Add) + len(req.Remove)))
	if !req.isPoll() {
		time.Sleep(time.Millisecond) // concurrent changes share the next call
	}
	raw, _ := json.Marshal(req)
	if len(raw) > 2*maxCoverBytes {
		return fmt.Errorf("a request of %d bytes", len(raw))
	}
	answers := peer.Answers{}
	n.other.Register(answers)
	answer, err := answers[question](ctx, raw)
	if err != nil {
		return err
	}
	*out.(*reply) = answer.(reply)
	return nil
}

func (n *paired) hints(db namespace.ID, key string) bool {
	return n.other.source.all()[0].contains(db.Key([]byte(key)))
}

type ignoring struct{}

func (ignoring) Changed(string, kv.Version)             {}
func (ignoring) Deleted(string, kv.Version, kv.Version) {}
func (ignoring) Lost(bool)                              {}

func TestOneMoreWatchSendsOneScope(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newPaired(t)
		for i := range 300 {
			n.watch(t, Options{Scope: Scope{Key: fmt.Sprint(i)}})
		}
		before := n.sent.Load()
		w := n.watch(t, Options{Scope: Scope{Key: "last"}})
		if !n.hints(0, "last") {
			t.Error("the member does not know the new scope")
		}
		w.Close()
		time.Sleep(time.Second)
		if sent := n.sent.Load() - before; sent != 2 || n.hints(0, "last") || !n.hints(0, "0") {
			t.Errorf("opening and closing a watch sent %d scopes, want 2, and only that one to be removed", sent)
		}
	})
}

func TestMembersHintAllWatchedKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newPaired(t)
		key := func(i int) string { return fmt.Sprint(i, strings.Repeat("k", 1000)) }
		watchers := make([]*Watcher, 300) // too many for one call
		var starting sync.WaitGroup
		for i := range watchers {
			starting.Go(func() { watchers[i] = n.watch(t, Options{Scope: Scope{DB: 3, Key: key(i)}}) })
		}
		starting.Wait()
		if err := n.hub.Follow(t.Context(), "p", ignoring{}); err != nil {
			t.Fatal(err)
		}
		for i := range watchers {
			if !n.hints(3, key(i)) || n.hints(0, key(i)) {
				t.Fatalf("key %d is not covered in exactly its database", i)
			}
		}
		if !n.hints(0, "p1") || !n.hints(15, "p1") || n.hints(namespace.Internal, "p1") || !n.hints(3, key(0)+"sibling") {
			t.Error("want the prefix in all databases of clients, and widened keys")
		}
		for _, w := range watchers[1:] {
			w.Close()
		}
		time.Sleep(time.Second)
		if !n.hints(3, key(0)) || n.hints(3, key(0)+"sibling") || n.hints(3, key(1)) {
			t.Error("the scopes were not narrowed again")
		}
	})
}

func TestFollowersShareAListing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newPaired(t)
		for i := range 100 {
			if err := n.hub.Follow(t.Context(), fmt.Sprint(i, ":"), ignoring{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		if listings := n.listings.Load(); listings != 2 {
			t.Errorf("%d listings, want one for the first followers and one for the rest", listings)
		}
	})
}

func TestUnrelatedPrefixesDoNotListALargeDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newPaired(t)
		n.endless.Store(true)
		for _, prefix := range []string{"a:", "b:"} {
			if err := n.hub.Follow(t.Context(), prefix, ignoring{}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		n.endless.Store(false)
		if listings := n.listings.Load(); listings != 4 {
			t.Errorf("%d listings, want two pages of all keys and one for each prefix", listings)
		}
	})
}

func TestWatchersThatStartTogetherShareAListing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newPaired(t)
		n.commit(n.entry("before", nil))
		initial := Options{Scope: Scope{Prefix: true}, Resume: true}
		first := n.watch(t, initial)
		go puts(t, first)
		synctest.Wait() // its listing is in progress
		n.commit(n.entry("during", nil))
		got := make(chan map[string]bool)
		for range 20 {
			w := n.watch(t, initial)
			go func() { got <- puts(t, w) }()
		}
		for range 20 {
			if keys := <-got; len(keys) != 2 {
				t.Errorf("got %v, want both keys", keys)
			}
		}
		synctest.Wait()
		if listings := n.listings.Load(); listings != 2 {
			t.Errorf("%d listings, want one for the first watcher and one for the rest", listings)
		}
	})
}

// BenchmarkOpenWatch should take the same time however many watches exist.
func BenchmarkOpenWatch(b *testing.B) {
	for _, existing := range []int{40, 4000} {
		b.Run(fmt.Sprint(existing), func(b *testing.B) {
			n := &paired{single: newSingle(b), other: newSingle(b).hub}
			n.hub.Attach(n)
			for i := range existing {
				n.watch(b, Options{Scope: Scope{Key: fmt.Sprint(i)}})
			}
			for b.Loop() {
				n.watch(b, Options{Scope: Scope{Key: "one more"}}).Close()
			}
		})
	}
}

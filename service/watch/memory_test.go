package watch

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/limits/work"
)

const largeValue = 2 << 20

// newSmallNode returns a node that has memory for four large values.
func newSmallNode(t *testing.T) *single {
	n := newSingle(t)
	n.hub.Memory = clientmem.NewLedger(work.Fixed(16 * largeValue))
	return n
}

func (n *single) writeLarge(key string, fill byte) {
	e := n.entry(key, bytes.Repeat([]byte{fill}, largeValue))
	n.commit(e)
	n.hub.Committed(&e)
	time.Sleep(time.Millisecond) // the next version differs
	synctest.Wait()
}

func (n *single) watch(t testing.TB, opts Options) *Watcher {
	w, err := n.hub.Watch(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// nextPut returns the next put, and leaves it unread.
func nextPut(t *testing.T, w *Watcher) *Change {
	for range 100 {
		events, err := w.Next(t.Context(), nil)
		if err != nil {
			t.Error(err)
			break
		}
		for _, e := range events {
			if e.Kind == client.EventPut {
				return e.Change
			}
		}
	}
	t.Error("no put has arrived")
	return &Change{}
}

func TestWatchersThatStartInTurnShareTheInitialValue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSmallNode(t)
		n.writeLarge("k", 'a')
		var watchers []*Watcher
		distinct := map[*Change]bool{}
		for range 20 {
			w := n.watch(t, Options{Scope: Scope{Key: "k"}, Resume: true})
			watchers = append(watchers, w)
			distinct[nextPut(t, w)] = true
		}
		if held := n.hub.Memory.Held(clientmem.WatchEvents); len(distinct) != 1 || held < largeValue || held >= 2*largeValue {
			t.Errorf("the watchers have %d copies, and are charged %d bytes", len(distinct), held)
		}
		n.writeLarge("k", 'b')
		for _, w := range watchers {
			if c := nextPut(t, w); !bytes.HasPrefix(c.Value, []byte("b")) {
				t.Errorf("got %.5q after the second write", c.Value)
			}
			w.Close()
		}
		if held := n.hub.Memory.Held(clientmem.WatchEvents); held != 0 {
			t.Errorf("%d bytes are charged without watchers", held)
		}
	})
}

func TestWatchersOfDifferentLargeValuesTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSmallNode(t)
		const watchers = 12
		got := make(chan *Change)
		for i := range watchers {
			w := n.watch(t, Options{Scope: Scope{Key: fmt.Sprint(i)}})
			go func() {
				c := nextPut(t, w)
				time.Sleep(stallPatience / 2) // a slow client
				w.Close()
				got <- c
			}()
			synctest.Wait() // the watch has started
			n.writeLarge(fmt.Sprint(i), byte(i))
		}
		for range watchers {
			if held := n.hub.Memory.Held(clientmem.WatchEvents); held > 5*largeValue {
				t.Errorf("the watchers hold %d bytes", held)
			}
			if c := <-got; len(c.Value) != largeValue || fmt.Sprint(c.Value[0]) != string(c.Key) {
				t.Errorf("key %s has %.5q", c.Key, c.Value)
			}
		}
	})
}

func TestQueuedKeysOfStalledWatchersAreBoundedTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSingle(t)
		n.hub.Memory = clientmem.NewLedger(work.Fixed(4 << 20))
		var watchers []*Watcher
		for range 10 {
			watchers = append(watchers, n.watchAll(t))
		}
		time.Sleep(lagPatience)
		const keys = 300 // within the limit of one watcher
		for i := range keys {
			e := n.entry(fmt.Sprintf("%01000d", i), nil)
			n.commit(e)
			n.hub.Committed(&e)
			synctest.Wait()
			queued := 0
			for _, w := range watchers {
				queued += w.queueBytes
			}
			if limit := n.hub.Memory.Limit(clientmem.WatchKeys); queued > 2*limit {
				t.Fatalf("the queues have %d bytes of keys, and the limit is %d", queued, limit)
			}
		}
		if got := len(puts(t, watchers[0])); got != keys {
			t.Errorf("a watcher caught up with %d keys, want %d", got, keys)
		}
		for _, w := range watchers {
			w.Close()
		}
		if held := n.hub.Memory.Held(clientmem.WatchKeys); held != 0 {
			t.Errorf("%d bytes are charged without watchers", held)
		}
	})
}

func TestStalledWatcherEndsOnlyWhenAnotherNeedsItsMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSmallNode(t)
		aborted := make(chan error, 4)
		for i := range cap(aborted) {
			w := n.watch(t, Options{Scope: Scope{Key: fmt.Sprint(i)}})
			w.SetClient(nil, func(err error) { aborted <- err })
			n.writeLarge(fmt.Sprint(i), 'a')
			nextPut(t, w)
		}
		withoutValues := n.watch(t, Options{Scope: Scope{Key: "k"}, NoValues: true})
		n.writeLarge("k", 'a')
		nextPut(t, withoutValues)
		time.Sleep(10 * stallPatience)
		if len(aborted) > 0 {
			t.Fatal("a watcher was ended although nobody waited")
		}
		if c := nextPut(t, n.watch(t, Options{Scope: Scope{Key: "k"}, Resume: true})); len(c.Value) != largeValue {
			t.Errorf("the prompt watcher got %d bytes", len(c.Value))
		}
		if len(aborted) != 1 || !errors.Is(<-aborted, client.ErrOverloaded) {
			t.Error("want exactly one stalled watcher to end, with an error that clients retry")
		}
	})
}

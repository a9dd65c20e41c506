package roster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
)

// member is one node of a test cluster, as its roster's Local and peers.
type member struct {
	*Roster
	name    string
	cluster []*member
	items   []string

	subscribers, asked, largest atomic.Int64
	down                        atomic.Bool
	delay                       atomic.Int64 // of its answers, after it has computed them
}

func newCluster() (a, b, c *member) {
	all := []*member{{name: "a"}, {name: "b"}, {name: "c"}}
	for _, m := range all {
		m.Roster, m.cluster = New(), all
		m.Local = localOf{m}
		m.peers = m
	}
	return all[0], all[1], all[2]
}

type localOf struct{ m *member }

func (l localOf) Count(*Query) []int                               { return []int{int(l.m.subscribers.Load())} }
func (localOf) Info(context.Context, *auth.Grant, [][]byte) string { return "" }

func (l localOf) List(q *Query, add func(string)) {
	for _, item := range l.m.items {
		if Covers(q, item) {
			add(item)
		}
	}
}

func (m *member) Members() (names []string) {
	for _, other := range m.cluster {
		if other != m {
			names = append(names, other.name)
		}
	}
	return names
}

func (m *member) Ask(ctx context.Context, name string, q Query) (answer, error) {
	to := m.cluster[name[0]-'a']
	to.asked.Add(1)
	if to.down.Load() {
		return answer{}, errors.New("down")
	}
	request, _ := json.Marshal(q)
	a, err := to.serveJSON(ctx, request)
	if err != nil {
		return answer{}, err
	}
	select {
	case <-time.After(time.Duration(to.delay.Load())):
	case <-ctx.Done():
		return answer{}, ctx.Err()
	}
	body, _ := json.Marshal(a)
	to.largest.Store(max(to.largest.Load(), int64(len(body))))
	var out answer
	err = json.Unmarshal(body, &out)
	return out, err
}

func (m *member) serveJSON(ctx context.Context, request []byte) (answer, error) {
	var q Query
	if err := json.Unmarshal(request, &q); err != nil {
		return answer{}, err
	}
	return m.serve(ctx, q)
}

func (m *member) wantReceivers(t *testing.T, want int, wantWait bool) {
	t.Helper()
	waited := false
	got, err := m.Receivers(Channels, []byte("news"), func(f func(context.Context)) error {
		waited = true
		f(t.Context())
		return nil
	})
	if got != want || err != nil || waited != wantWait {
		t.Errorf("got %d, %v, waited %t; want %d, waited %t", got, err, waited, want, wantWait)
	}
}

func TestCountSkipsOnlyMembersThatAreDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, c := newCluster()
		a.subscribers.Store(1)
		b.subscribers.Store(10)
		c.subscribers.Store(100)
		for _, want := range []int{111, 11} {
			if got, err := a.Count(t.Context(), Query{Verb: Subscribers}, 1); err != nil || got[0] != want {
				t.Errorf("got %v, %v, want %d", got, err, want)
			}
			c.down.Store(true)
		}
		b.delay.Store(int64(time.Hour))
		if got, err := a.Count(t.Context(), Query{Verb: Subscribers}, 1); !errors.Is(err, client.ErrOverloaded) {
			t.Errorf("with a member that is up but slow: got %v, %v", got, err)
		}
	})
}

// brokenLocal panics when it counts.
type brokenLocal struct{ Local }

func (brokenLocal) Count(*Query) []int { panic("broken") }

func TestPanicInTheLocalAnswerReachesTheCaller(t *testing.T) {
	t.Parallel()
	a, _, _ := newCluster()
	a.Local = brokenLocal{}
	defer func() {
		if got := recover(); got != "broken" || len(a.counting) != 0 {
			t.Errorf("recovered %v with %d turns taken, want broken with none", got, len(a.counting))
		}
	}()
	_, _ = a.Count(t.Context(), Query{Verb: Subscribers}, 1)
}

func TestLongListIsReservedAndSentInParts(t *testing.T) {
	t.Parallel()
	a, b, c := newCluster()
	for i := range 3000 {
		b.items = append(b.items, fmt.Sprint(i, strings.Repeat("x", 1000)))
	}
	a.items, c.items = []string{"a"}, []string{"c"}
	refused := errors.New("no memory")
	if _, err := a.List(t.Context(), Query{Verb: Clients}, func(int) error { return refused }); !errors.Is(err, refused) || b.largest.Load() > smallBytes {
		t.Errorf("got %v after an answer of %d bytes", err, b.largest.Load())
	}
	want := slices.Sorted(slices.Values(slices.Concat(a.items, b.items, c.items)))
	for _, asker := range []*member{a, b} {
		reserved := 0
		items, err := asker.List(t.Context(), Query{Verb: Clients}, func(bytes int) error { reserved = bytes; return nil })
		var got []string
		for _, item := range items {
			got = append(got, string(item))
		}
		slices.Sort(got)
		if err != nil || !slices.Equal(got, want) || reserved < 3_000_000 || b.largest.Load() > partBytes {
			t.Errorf("got %d items, %v; reserved %d bytes; the largest answer had %d", len(got), err, reserved, b.largest.Load())
		}
	}
}

func TestQuestionMatchesTheReleasedProtocol(t *testing.T) {
	t.Parallel()
	if q := askerOf(nil); q.Question != "roster" || !q.WhileResponsive {
		t.Errorf("got %+v", q)
	}
}

func TestInvalidQueriesAreRefused(t *testing.T) {
	t.Parallel()
	a, _, _ := newCluster()
	for _, request := range []string{`{"Verb":"names"}`, `{"Verb":"receivers"}`, `{"Verb":"subscribers","Kind":3}`} {
		if _, err := a.serveJSON(t.Context(), []byte(request)); err == nil {
			t.Errorf("%s was answered", request)
		}
	}
}

func TestReceiversOfABusyChannelNeedNoWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, _ := newCluster()
		b.subscribers.Store(2)
		b.delay.Store(int64(time.Millisecond))
		var burst sync.WaitGroup
		for range 50 {
			burst.Go(func() { a.wantReceivers(t, 2, true) })
		}
		burst.Wait()
		a.subscribers.Store(1) // its own are never cached
		for range 1000 {
			time.Sleep(leaseTime / 100)
			a.wantReceivers(t, 3, false)
		}
		time.Sleep(leaseTime)
		if b.asked.Load() > 21 {
			t.Errorf("%d queries in ten leases", b.asked.Load())
		}
	})
}

func TestSubscriptionsInvalidateCachedReceivers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, _ := newCluster()
		subscribe := func(k Kind, name string) {
			b.subscribers.Add(1)
			b.Announce(t.Context(), k, [][]byte{[]byte(name)})
		}
		subscribe(Patterns, "*")
		a.wantReceivers(t, 1, true)
		b.Announce(t.Context(), Channels, [][]byte{[]byte("other")})
		if a.asked.Load() != 0 {
			t.Error("a subscription was announced that no script had counted")
		}
		subscribe(Channels, "news")
		a.wantReceivers(t, 2, true)
		subscribe(Patterns, "n*")
		a.wantReceivers(t, 3, true)

		b.down.Store(true)
		a.wantReceivers(t, 3, false)
		time.Sleep(leaseTime)
		a.wantReceivers(t, 0, true)
	})
}

func TestCountThatASubscriptionOvertakesIsNotReused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, _ := newCluster()
		b.delay.Store(int64(leaseTime / 10))
		cannot := errors.New("cannot wait")
		if _, err := a.Receivers(Channels, []byte("news"), func(func(context.Context)) error { return cannot }); !errors.Is(err, cannot) {
			t.Errorf("got %v", err)
		}
		synctest.Wait() // an answer of 0 is on its way
		b.subscribers.Store(1)
		b.delay.Store(0)
		b.Announce(t.Context(), Channels, [][]byte{[]byte("news")})
		a.wantReceivers(t, 1, true)
		time.Sleep(leaseTime / 5)
		a.wantReceivers(t, 1, true)
	})
}

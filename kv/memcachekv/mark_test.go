package memcachekv

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestTruncateRemovesEntriesButKeepsMetadataAndLaterWrites(t *testing.T) {
	t.Parallel()
	addrs := sharedServers(t, 3)
	st := open(t, Options{}, addrs...)
	other := open(t, Options{}, addrs...) // another node's store
	ctx := context.Background()
	var entries []kv.Entry
	for i := range 100 {
		entries = append(entries, entry(fmt.Sprint("k", i), 2))
	}
	put(t, st, entries...)
	put(t, other, entries...)
	if err := st.SaveMeta(ctx, "id", []byte("me")); err != nil {
		t.Fatal(err)
	}
	if err := kv.EmptyAll(ctx, st, kv.DefaultPartitions); err != nil {
		t.Fatal(err)
	}
	check := func(want []kv.Entry) {
		t.Helper()
		for i, e := range entries {
			if i < len(want) {
				expect(t, st, want[i])
			} else {
				expectNone(t, st, string(e.Key))
			}
			expect(t, other, e)
		}
		if data, err := st.LoadMeta(ctx, "id"); string(data) != "me" {
			t.Errorf("LoadMeta = %q, %v; want \"me\"", data, err)
		}
	}
	check(nil)
	var older []kv.Entry
	for i := range 50 {
		older = append(older, entry(fmt.Sprint("k", i), 1))
	}
	put(t, st, older...)
	check(older)
	for _, srv := range st.servers {
		if err := srv.checkNow(ctx); err != nil {
			t.Error(err)
		}
	}
	st.Close()
	st = open(t, Options{Namespace: st.opts.Namespace}, addrs...)
	check(older)
	st.Close()
	if err := st.Truncate(ctx); !errors.Is(err, kv.ErrClosed) {
		t.Errorf("Truncate after Close = %v; want ErrClosed", err)
	}
}

// Meanwhile, each concurrent writer must read its last write or a miss.
func TestTruncateUnderLoadRemovesOnlyEarlierWrites(t *testing.T) {
	t.Parallel()
	st := open(t, Options{}, sharedServers(t, 2)...)
	var group sync.WaitGroup
	done := make(chan struct{})
	for w := range 3 {
		newOwner(st, fmt.Sprint("owner ", w), 20, 10).run(t, &group, done)
	}
	for n := range 20 {
		before := entry(fmt.Sprint("before ", n), 1)
		put(t, st, before)
		if err := st.Truncate(context.Background()); err != nil {
			t.Error(err)
		}
		expectNone(t, st, string(before.Key))
		after := entry(fmt.Sprint("after ", n), 1)
		put(t, st, after)
		expect(t, st, after)
	}
	close(done)
	group.Wait()
}

// The store must finish the truncation, because it cannot know whether the server received the request.
func TestTruncateFailsOnADownServerAndResumesWhenItReturns(t *testing.T) {
	t.Parallel()
	servers := []*testenv.Server{startMemcached(t), startMemcached(t)}
	r := newRelay(t, servers[1].Addr)
	st := open(t, Options{}, servers[0].Addr, r.Addr().String())
	var entries []kv.Entry
	for i := range 50 {
		entries = append(entries, entry(fmt.Sprint("k", i), 1))
	}
	put(t, st, entries...)
	r.lead("127.0.0.1:1") // where nobody listens
	if err := st.Truncate(context.Background()); !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("Truncate with a server down = %v; want ErrUnavailable", err)
	}
	r.lead(servers[1].Addr)
	eventually(t, "the server has forgotten", func() bool { return !st.servers[1].truncating.Load() })
	if err := st.Truncate(context.Background()); err != nil {
		t.Error(err)
	}
	for _, e := range entries {
		expectNone(t, st, string(e.Key))
	}
}

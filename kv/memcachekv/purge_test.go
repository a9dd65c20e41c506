package memcachekv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func refOf(e kv.Entry) kv.Ref { return kv.Ref{Key: e.Key, Version: e.Version} }

func TestPurgeFreesSpaceOnAFullServer(t *testing.T) {
	t.Parallel()
	mc := startMemcached(t, "-M", "-m", "8")
	st := open(t, Options{}, mc.Addr)
	ctx := context.Background()
	wide := func(i int) kv.Entry {
		e := entry(fmt.Sprint("k", i), 1)
		e.Value = append(e.Value, make([]byte, 4000)...)
		return e
	}
	count := 0
	for ; ; count++ {
		if err := st.Apply(ctx, []kv.Entry{wide(count)}, nil); errors.Is(err, kv.ErrFull) {
			break
		} else if err != nil || count > 10_000 {
			t.Fatalf("Apply of entry %d = %v; want success, then ErrFull within 10,000 entries", count, err)
		}
	}
	var refs []kv.Ref
	for i := range count / 2 {
		refs = append(refs, refOf(wide(i)))
	}
	purged := make([]bool, len(refs))
	if err := st.Purge(ctx, refs, purged); err != nil {
		t.Fatal(err)
	}
	for i := range refs {
		if !purged[i] {
			t.Fatalf("Purge reported purged[%d] = false; want true", i)
		}
		expectNone(t, st, string(refs[i].Key))
	}
	for i := range count / 3 {
		put(t, st, wide(count+i))
	}
	for i := count / 2; i < count; i++ {
		expect(t, st, wide(i))
	}
}

func TestPurgeSucceedsOnlyForKeysOnReachableServers(t *testing.T) {
	t.Parallel()
	servers := []*testenv.Server{startMemcached(t), startMemcached(t)}
	st := open(t, Options{}, servers[0].Addr, servers[1].Addr)
	var entries []kv.Entry
	var refs []kv.Ref
	for i := range 300 {
		entries = append(entries, entry(fmt.Sprint(strings.Repeat("k", i), i), 1)) // The longer keys are hashed.
		refs = append(refs, refOf(entries[i]))
	}
	put(t, st, entries...)
	servers[1].Kill()
	purged := make([]bool, len(refs))
	if err := st.Purge(context.Background(), refs, purged); !errors.Is(err, kv.ErrUnavailable) || !strings.Contains(err.Error(), servers[1].Addr) {
		t.Errorf("Purge = %v; want ErrUnavailable with the down server's address", err)
	}
	for i := range refs {
		if up := st.server(refs[i].Key).index == 0; purged[i] != up {
			t.Errorf("Purge reported purged[%d] = %v; want %v", i, purged[i], up)
		}
	}
}

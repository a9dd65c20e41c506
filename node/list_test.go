package node

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/listing"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
)

// listAll lists everything, asking another node for each page. It fails the
// test where a key comes twice.
func (c *cluster) listAll(first, prefix string) map[string]string {
	c.t.Helper()
	nodes := c.nodes()
	out := map[string]string{}
	req := ListRequest{Prefix: []byte(prefix), Limit: 37, Values: true}
	for n, i := c.node(first), 0; ; i++ {
		page, err := n.List(c.t.Context(), req)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, e := range page.Entries {
			if _, twice := out[string(e.Key)]; twice {
				c.t.Fatalf("key %q is listed twice", e.Key)
			}
			if e.Size != len(e.Value) {
				c.t.Fatalf("key %q: size %d of %q", e.Key, e.Size, e.Value)
			}
			out[string(e.Key)] = string(e.Value)
		}
		if page.Complete {
			return out
		}
		if len(page.Entries) > req.Limit {
			c.t.Fatalf("a page of %d keys, limit %d", len(page.Entries), req.Limit)
		}
		req.Cursor, n = page.Cursor, nodes[i%len(nodes)]
	}
}

func TestListHasEachKeyOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	var ops []kv.Op
	for i := range 2000 {
		key := fmt.Sprintf("%c/%d", 'a'+i%4, i)
		ops = append(ops, kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte(strconv.Itoa(i))}})
	}
	for _, r := range c.node("n1").DoAll(t.Context(), ops) {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	for prefix, want := range map[string]int{"": 2000, "b/": 500, "b/1": 128, "none": 0} {
		listed := c.listAll("n2", prefix)
		if want == 128 {
			want = 0
			for _, op := range ops {
				if string(op.Key[:3]) == prefix {
					want++
				}
			}
		}
		if len(listed) != want {
			t.Errorf("prefix %q: %d keys, want %d", prefix, len(listed), want)
		}
	}
	if got := c.listAll("n3", "")["a/400"]; got != "400" {
		t.Errorf("value %q, want 400", got)
	}
}

// A cursor may be read by whoever lists, and names no key without the prefix.
func TestCursorsKeepToThePrefix(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	ops := make([]kv.Op, (listing.MaxListRounds+1)*replica.ScanMax)
	for i := range ops {
		ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Appendf(nil, "%c/%d", 'a'+i%2*2, i)}}
	}
	for i := range 10 {
		ops[i].Key = fmt.Appendf(nil, "b/%d", i)
	}
	n := c.node("n1")
	n.DoAll(t.Context(), ops)
	if page, err := n.List(t.Context(), ListRequest{Prefix: []byte("b/"), Limit: 100}); !page.Complete {
		t.Errorf("the listing did not seek past the other keys: %v", err)
	}
	req := ListRequest{Prefix: []byte("b/"), Limit: 3}
	for listed := 0; ; {
		page, err := n.List(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		listed += len(page.Entries)
		if page.Complete {
			if listed != 10 || req.Cursor == "" {
				t.Errorf("%d keys were listed, want 10 on several pages", listed)
			}
			return
		}
		raw, err := base64.RawURLEncoding.DecodeString(page.Cursor)
		if _, size := binary.Uvarint(raw); err != nil || size <= 0 || len(raw) > size && !bytes.HasPrefix(raw[size:], req.Prefix) {
			t.Errorf("a cursor at %q, %v", raw, err)
		}
		req.Cursor = page.Cursor
	}
}

func TestListNeverLeavesAMemberOutSilently(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.kill("n2")
	if _, err := c.node("n1").List(t.Context(), ListRequest{Limit: 10}); !errors.Is(err, peer.ErrUnavailable) {
		t.Errorf("list without n2: %v", err)
	}
}

func TestBadCursor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	for _, cursor := range []string{"!", "_w", "gICAgAE"} {
		_, err := c.node("n1").List(t.Context(), ListRequest{Limit: 1, Cursor: cursor})
		if !errors.Is(err, ErrBadCursor) {
			t.Errorf("cursor %q: %v", cursor, err)
		}
	}
}

func TestSnapshotIsWhatThisNodeHolds(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	mine, other := c.keyOf("n1", "k", 0), c.keyOf("n2", "k", 0)
	c.put(c.node("n1"), mine, "v")
	c.put(c.node("n1"), other, "v")
	var got []string
	if err := c.node("n1").Snapshot(t.Context(), func(e *kv.Entry) bool {
		got = append(got, string(e.Key))
		return true
	}); err != nil || len(got) != 1 || got[0] != mine {
		t.Errorf("snapshot of n1: %q, %v; want %q", got, err, mine)
	}
}

// A page of long keys is bounded by their bytes too.
func TestListPagesAreBoundedByBytes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	var ops []kv.Op
	for i := range 200 {
		ops = append(ops, kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Appendf(nil, "%01000d", i), Value: []byte("v")}})
	}
	c.node("n1").DoAll(t.Context(), ops)
	listed := 0
	for req, page := (ListRequest{Limit: 1000, Bytes: 10_000}), (Page{}); !page.Complete; req.Cursor = page.Cursor {
		var err error
		if page, err = c.node("n1").List(t.Context(), req); err != nil {
			t.Fatal(err)
		}
		if n := len(page.Entries); n > 20 {
			t.Errorf("a page of 10,000 bytes has %d keys of 1,000", n)
		}
		listed += len(page.Entries)
	}
	if listed != len(ops) {
		t.Errorf("%d keys were listed, want %d", listed, len(ops))
	}
}

// What has changed since a time comes with its deletions, or not at all.
func TestListOfChanges(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	n := c.node("n1")
	do := func(verb kv.Verb, key string, expires int64) kv.Entry {
		t.Helper()
		r := n.Do(t.Context(), &kv.Op{Verb: verb, Entry: kv.Entry{Key: []byte(key), Value: []byte(key), Expires: expires}}, nil)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		return r.Entry
	}
	do(kv.Put, "deleted", 0)
	since := do(kv.Put, "old", 0).Version.Wall().UnixMilli() + 1
	for time.Now().UnixMilli() < since {
		runtime.Gosched()
	}
	do(kv.Put, "new", 0)
	do(kv.Put, "expired", 1)
	do(kv.Delete, "deleted", 0)
	page, err := c.node("n2").List(t.Context(), ListRequest{Limit: 10, Values: true, Since: since})
	if err != nil || !page.Complete {
		t.Fatal(page, err)
	}
	got := map[string]string{}
	for _, e := range page.Entries {
		got[string(e.Key)] = fmt.Sprintf("%s %t", e.Value, e.Deleted)
	}
	if want := map[string]string{"new": "new false", "expired": " true", "deleted": " true"}; !maps.Equal(got, want) {
		t.Errorf("changes %v, want %v", got, want)
	}
	for _, from := range []time.Time{time.Now().Add(-4 * time.Hour), time.Now().Add(time.Hour)} {
		if _, err := n.List(t.Context(), ListRequest{Limit: 10, Since: from.UnixMilli()}); !errors.Is(err, ErrSince) {
			t.Errorf("changes since %v: %v", from, err)
		}
	}
}

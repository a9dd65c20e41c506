package httpapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// connect serves f and returns a client that does not retry.
func connect(t *testing.T, f *fake, cfg Config) *client.Client {
	t.Helper()
	c, err := client.Options{Tries: 1}.New(start(t, f.serve(t, cfg)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestClientWritesReadsListsAndDeletesABinaryKey(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := connect(t, newFake(t), Config{})
	key, value := "odd/../%2F\x00\xff key", []byte("\x00\xff value")
	put, err := c.Put(ctx, key, value, client.ContentType("a/b"), client.TTL(time.Hour), client.IfNoneMatch("*"))
	if err != nil || !put.Created || put.Owner != "n2" || !strings.Contains(put.Receipt, "acked=3") {
		t.Fatalf("Put = %+v, %v; want a created key with owner n2 and acked=3", put, err)
	}
	for name, read := range map[string]func(context.Context, string, ...client.Option) (*client.Item, error){
		"get": c.Get, "head": c.Head,
	} {
		item, err := read(ctx, key)
		if err != nil {
			t.Fatal(err)
		}
		if name == "get" && !bytes.Equal(item.Value, value) || item.Size != int64(len(value)) || item.ETag != put.ETag ||
			item.ContentType != "a/b" || item.Expires.IsZero() || item.Modified.IsZero() || item.Owner != "n2" {
			t.Errorf("%s = %+v, want the value's size, ETag %s, type a/b, both times, owner n2 and, for get, the value %q",
				name, item, put.ETag, value)
		}
		if _, err := read(ctx, key, client.IfNoneMatch(put.ETag)); !errors.Is(err, client.ErrNotModified) {
			t.Errorf("%s with If-None-Match: got %v, want ErrNotModified", name, err)
		}
	}
	results, err := c.Batch(ctx, []client.BatchOp{client.GetOp(key), client.PutOp("b", nil), client.GetOp("none")})
	if err != nil || string(results[0].RawValue()) != string(value) || results[1].Err() != nil ||
		!errors.Is(results[2].Err(), client.ErrNotFound) {
		t.Errorf("Batch = %+v, %v; want the value, a successful put and ErrNotFound", results, err)
	}
	var keys []string
	for info, err := range c.Keys(ctx, "") {
		keys = append(keys, fmt.Sprint(info.RawKey(), info.Size, err))
	}
	slices.Sort(keys)
	if got, want := fmt.Sprintf("%q", keys), fmt.Sprintf("%q", []string{"b0 <nil>", key + "8 <nil>"}); got != want {
		t.Errorf("keys %s, want %s", got, want)
	}
	if e, err := c.Explain(ctx, key); err != nil || e.RawKey() != key || len(e.Replicas) != 2 {
		t.Errorf("Explain = %+v, %v; want the key %q with 2 replicas", e, err, key)
	}
	if r, err := c.Ring(ctx); err != nil || r.Version != 17 {
		t.Errorf("Ring = %+v, %v; want version 17", r, err)
	}
	if err := c.Delete(ctx, key, client.IfMatch(put.ETag)); err != nil {
		t.Error(err)
	}
	if _, err := c.Get(ctx, key); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("Get after Delete: got %v, want ErrNotFound", err)
	}
}

func TestClientImportsAndExportsMoreThanItsBuffersHold(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := connect(t, f, Config{})
	const n = 5000
	var in strings.Builder
	for i := range n {
		fmt.Fprintf(&in, "key-%d %s\n", i, strings.Repeat("v", i%100))
		if i%10 == 0 {
			in.WriteString("bad\n")
		}
	}
	bad := 0
	totals, err := c.Import(t.Context(), client.Text, strings.NewReader(in.String()), func(line client.BulkLine) {
		if line.Error != "" {
			bad++
		}
	})
	want := client.BulkLine{Read: n + n/10, Stored: n, Failed: n / 10, Done: true}
	if err != nil || totals != want || bad != n/10 {
		t.Errorf("Import = %+v with %d bad lines, %v; want %+v with %d", totals, bad, err, want, n/10)
	}
	var out bytes.Buffer
	if err := c.ExportTo(t.Context(), "", &out); err != nil {
		t.Fatal(err)
	}
	if lines := bytes.Count(out.Bytes(), []byte("\n")); lines != n {
		t.Errorf("ExportTo wrote %d lines, want %d", lines, n)
	}
	f.change(func() { f.ready = node.ErrNotReady })
	if _, err := c.Import(t.Context(), client.Text, strings.NewReader("a 1\n"), nil); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("Import on an unready node: got %v, want ErrUnavailable", err)
	}
}

// The error must reach the client however long the invalid part of the record is.
func TestClientImportContinuesAfterAHugeInvalidRecord(t *testing.T) {
	t.Parallel()
	c := connect(t, newFake(t), Config{})
	in := `{"` + strings.Repeat("x", 2<<20) + `":"1"}` + "\n" + `{"key":"a","value":"1"}`
	totals, err := c.Import(t.Context(), client.NDJSON, strings.NewReader(in), nil)
	if want := (client.BulkLine{Read: 2, Stored: 1, Failed: 1, Done: true}); err != nil || totals != want {
		t.Errorf("Import = %+v, %v; want %+v", totals, err, want)
	}
}

func TestNodeErrorsAndUnknownOutcomesReachTheClient(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	c := connect(t, f, Config{Limits: Limits{Value: 10}})
	for _, test := range []struct {
		err     error
		want    error
		unclear bool
	}{
		{kv.ErrConflict, client.ErrConflict, false}, {kv.ErrFull, client.ErrFull, false},
		{kv.ErrPrecondition, client.ErrPrecondition, false}, {kv.ErrTooLarge, client.ErrTooLarge, false},
		{node.ErrNotReady, client.ErrUnavailable, false}, {kv.ErrClosed, client.ErrUnavailable, false},
		{errUnavailableForTest, client.ErrUnavailable, true}, {context.DeadlineExceeded, client.ErrTimeout, true},
		{errors.New("x"), client.ErrInternal, true},
	} {
		f.change(func() {
			f.do = func(context.Context, *kv.Op) error { return fmt.Errorf("wrapped: %w", test.err) }
		})
		_, err := c.Put(t.Context(), "k", nil)
		if !errors.Is(err, test.want) || errors.Is(err, client.ErrUnclear) != test.unclear {
			t.Errorf("Put when the node fails with %v: got %v, want %v (ErrUnclear: %t)", test.err, err, test.want, test.unclear)
		}
	}
	f.change(func() { f.do = nil })
	if _, err := c.Put(t.Context(), "k", make([]byte, 11)); !errors.Is(err, client.ErrTooLarge) ||
		!strings.Contains(err.Error(), "11 bytes is above the limit of 10") {
		t.Errorf("Put of 11 bytes: got %v, want ErrTooLarge with the size and the limit of 10", err)
	}
	if _, err := c.Get(t.Context(), ""); !errors.Is(err, client.ErrBadRequest) {
		t.Errorf("Get of an empty key: got %v, want ErrBadRequest", err)
	}
}

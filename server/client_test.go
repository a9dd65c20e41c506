package server

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
)

// store is what a client in this process and one by HTTP have in common.
type store interface {
	Get(ctx context.Context, key string, opts ...client.Option) (*client.Item, error)
	Put(ctx context.Context, key string, value []byte, opts ...client.Option) (*client.PutResult, error)
	Renew(ctx context.Context, key string, ttl time.Duration, opts ...client.Option) (*client.PutResult, error)
	Count(ctx context.Context, r client.KeyRange) (int64, error)
	Add(ctx context.Context, key string, n int64, opts ...client.Option) (int64, error)
	Append(ctx context.Context, key string, data []byte, opts ...client.Option) error
	Delete(ctx context.Context, key string, opts ...client.Option) error
	Batch(ctx context.Context, ops []client.BatchOp, opts ...client.Option) ([]client.BatchResult, error)
	Keys(ctx context.Context, prefix string) iter.Seq2[client.KeyInfo, error]
	Records(ctx context.Context, r client.KeyRange, limit int) iter.Seq2[client.Record, error]
}

var _, _ store = (*client.Client)(nil), (*Client)(nil)

// run runs a node until the test ends.
func run(t testing.TB, cfg Config) *Server {
	t.Helper()
	cfg.Store.Discard = true
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	if err := s.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

// A program gets the same from the node in its process and by HTTP.
func TestClientsAreAlike(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Token: "0123456789abcdef", Limits: Limits{Value: 1000}})
	remote, err := client.Options{Token: "0123456789abcdef"}.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	for name, db := range map[string]store{"here": s.Client(), "http": remote} {
		t.Run(name, func(t *testing.T) { useStore(t, db, name+"/") })
	}
}

// useStore does with a store all that can be done, with keys that begin with prefix.
func useStore(t *testing.T, db store, prefix string) {
	ctx, key := t.Context(), prefix+"\xff"
	is := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
	_, err := db.Get(ctx, key)
	is(err, client.ErrNotFound)
	first, err := db.Put(ctx, key, []byte("1"), client.IfNoneMatch("*"), client.ContentType("text/x"), client.TTL(time.Hour))
	if err != nil || !first.Created || first.Owner == "" {
		t.Fatalf("%+v, %v", first, err)
	}
	item, err := db.Get(ctx, key, client.WithConsistency(client.All))
	if err != nil || string(item.Value) != "1" || item.Size != 1 || item.ETag != first.ETag || item.ContentType != "text/x" ||
		time.Since(item.Modified) > time.Minute || time.Until(item.Expires) < time.Minute {
		t.Fatalf("%+v, %v", item, err)
	}
	_, err = db.Get(ctx, key, client.IfNoneMatch(item.ETag))
	is(err, client.ErrNotModified)
	_, err = db.Get(ctx, key, client.IfMatch(`"other"`))
	is(err, client.ErrPrecondition)
	_, err = db.Put(ctx, key, nil, client.IfNoneMatch("*"))
	is(err, client.ErrPrecondition)
	_, err = db.Put(ctx, key, nil, client.IfMatch("no tag"))
	is(err, client.ErrBadRequest)
	_, err = db.Put(ctx, key, nil, client.TTL(-1))
	is(err, client.ErrBadRequest)
	_, err = db.Put(ctx, key, nil, client.WriteReplicas(2))
	is(err, client.ErrBadRequest)
	_, err = db.Get(ctx, key, client.WithConsistency("most"))
	is(err, client.ErrBadRequest)
	_, err = db.Put(ctx, key, make([]byte, 1001))
	is(err, client.ErrTooLarge)
	_, err = db.Get(ctx, strings.Repeat("k", 1025))
	is(err, client.ErrBadRequest)
	second, err := db.Put(ctx, key, []byte("2"), client.IfMatch(item.ETag))
	if err != nil || second.Created {
		t.Errorf("%+v, %v", second, err)
	}

	if sum, err := db.Add(ctx, key, 40); err != nil || sum != 42 {
		t.Errorf("%d, %v", sum, err)
	}
	is(db.Append(ctx, key, []byte("\xff"), client.IfMatch(`"other"`)), client.ErrPrecondition)
	is(db.Append(ctx, key, []byte("\xff"), client.TTL(time.Hour)), nil)
	_, err = db.Add(ctx, key, 1)
	is(err, client.ErrRefused)
	is(db.Append(ctx, key, make([]byte, 998)), client.ErrTooLarge)
	if item, err := db.Get(ctx, key); err != nil || string(item.Value) != "42\xff" || item.Expires.IsZero() {
		t.Errorf("%+v, %v", item, err)
	}
	second, err = db.Put(ctx, key, []byte("2"))
	is(err, nil)

	results, err := db.Batch(ctx, []client.BatchOp{client.GetOp(key), client.PutOp(prefix+"b", []byte("3")), client.GetOp(prefix + "none")})
	if err != nil || len(results) != 3 {
		t.Fatalf("%+v, %v", results, err)
	}
	if r := results[0]; r.Err() != nil || string(r.RawValue()) != "2" || r.RawKey() != key || r.ETag != second.ETag {
		t.Errorf("%+v", r)
	}
	if r := results[1]; r.Err() != nil || r.Status != 201 {
		t.Errorf("%+v", r)
	}
	is(results[2].Err(), client.ErrNotFound)

	found := map[string]int{}
	for k, err := range db.Keys(ctx, prefix) {
		if err != nil {
			t.Fatal(err)
		}
		found[k.RawKey()] = k.Size
	}
	if len(found) != 2 || found[key] != 1 || found[prefix+"b"] != 1 {
		t.Errorf("listed %v", found)
	}
	is(db.Delete(ctx, key, client.IfMatch(first.ETag)), client.ErrPrecondition)
	is(db.Delete(ctx, key), nil)
	_, err = db.Get(ctx, key)
	is(err, client.ErrNotFound)
	ended, end := context.WithCancel(ctx)
	end()
	_, err = db.Get(ended, key)
	is(err, context.Canceled)
}

// Before a node runs and after its end, nothing is done, and the error says so.
func TestClientOfANodeThatDoesNotRun(t *testing.T) {
	t.Parallel()
	s, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	_, err = s.Client().Put(t.Context(), "k", nil)
	if !errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrUnclear) {
		t.Error(err)
	}
}

// What was refused by a store that is closed was certainly not written, as HTTP says too.
func TestClientOfAClosedStore(t *testing.T) {
	t.Parallel()
	err := clientError(t.Context(), fmt.Errorf("apply: %w", kv.ErrClosed), true, false)
	if !errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrUnclear) {
		t.Error(err)
	}
	if err := clientError(t.Context(), kv.ErrClosed, true, true); !errors.Is(err, client.ErrUnclear) {
		t.Errorf("though a replica has it: %v", err)
	}
}

// What the way over HTTP costs, of a node alone in memory.
func BenchmarkGet(b *testing.B) {
	s := run(b, Config{})
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		b.Fatal(err)
	}
	defer remote.Close()
	if _, err := s.Client().Put(b.Context(), "k", make([]byte, 100)); err != nil {
		b.Fatal(err)
	}
	for name, db := range map[string]store{"here": s.Client(), "http": remote} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := db.Get(b.Context(), "k"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

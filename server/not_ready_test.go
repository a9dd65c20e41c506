package server

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// httpRequest is a method and a path, with an optional body of JSON.
type httpRequest struct{ line, body string }

// requestsForData has an HTTP request of each kind that reads or writes keys.
func requestsForData() []httpRequest {
	const record = `{"key":"k","value":"v"}`
	largeList := "[" + strings.Repeat(`"0123456789",`, 100_000) + `"last"]`
	return []httpRequest{
		{"GET /v1/kv/k", ""},
		{"GET /v1/kv/k?db=1", ""},
		{"PUT /v1/kv/k", "1"},
		{"PUT /v1/kv/k?type=set", `["a"]`},
		{"PUT /v1/kv/k?type=list", largeList},
		{"DELETE /v1/kv/k", ""},
		{"GET /v1/keys", ""},
		{"GET /v1/keys?sort=true&values=true", ""},
		{"GET /v1/keys?separator=/", ""},
		{"DELETE /v1/keys?prefix=k", ""},
		{"POST /v1/txn", `{"then":[{"op":"delete","key":"k"}]}`},
		{"POST /v1/command", `["LMOVE","a","b","LEFT","LEFT"]`},
		{"POST /v1/command", `["MSET","a","1","b","2"]`},
		{"POST /v1/command", `["EVAL","return redis.call('incr','a')","1","a"]`},
		{"POST /v1/bulk", record},
		{"POST /v1/bulk/check", record},
		{"GET /v1/imports", ""},
		{"GET /v1/export", ""},
		{"GET /v1/watch", ""},
		{"GET /get/k", ""},
		{"POST /put", `{"k":"v"}`},
		{"GET /snapshot", ""},
		{"GET /snapshot?scope=cluster", ""},
	}
}

// expectHTTPNotReady checks that each request is refused, with no doubt about its outcome.
func expectHTTPNotReady(t *testing.T, addr string, requests []httpRequest) {
	t.Helper()
	for _, r := range requests {
		method, path, _ := strings.Cut(r.line, " ")
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+addr+path, strings.NewReader(r.body))
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(path, "/v1/bulk") {
			req.Header.Set("Content-Type", string(client.NDJSON))
		} else if r.body != "" {
			req.Header.Set("Content-Type", "application/json")
		}
		resp, err := (&http.Client{Timeout: patience}).Do(req)
		if err != nil {
			t.Fatalf("%s: %v", r.line, err)
		}
		body, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		problem := string(body)
		if resp.StatusCode != http.StatusServiceUnavailable || !strings.Contains(problem, "node not ready") || strings.Contains(problem, `"applied"`) {
			t.Errorf("%s %.60s: got %d %s", r.line, r.body, resp.StatusCode, problem)
		}
	}
}

// expectRedisLoading checks that a command of each kind that reads or writes keys is refused.
func expectRedisLoading(t *testing.T, addr string) {
	t.Helper()
	c := testenv.NewRedisClient(&redis.Options{Addr: addr, MaxRetries: -1})
	defer c.Close()
	expect := func(what string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "LOADING ") {
			t.Errorf("%s: got %v, want LOADING", what, err)
		}
	}
	for _, line := range []string{
		"PING", "GET k", "SET k v", "INCR k", "GEOADD g 1 1 a", "HEXPIRE h 5 FIELDS 1 a", "MGET a b", "MSET a 1 b 2",
		"RENAME a b", "COPY a b DB 1", "BLPOP a 1", "XREAD BLOCK 1 STREAMS a 0", "WATCH k",
		"EVAL return(redis.call('incr','a')) 1 a", "EVAL return(redis.call('dbsize')) 0", "EVAL return(1) 2 a b",
		"SCRIPT LOAD return(1)", "SCRIPT FLUSH", "SCAN 0", "KEYS *", "RANDOMKEY", "DBSIZE", "FLUSHDB", "FLUSHALL",
		"CONFIG SET notify-keyspace-events KEA",
	} {
		var args []any
		for arg := range strings.SplitSeq(line, " ") {
			args = append(args, arg)
		}
		expect(line, c.Do(t.Context(), args...).Err())
	}
	for _, keys := range [][]string{{"a", "a"}, {"a", "b"}} {
		multi := c.TxPipeline()
		for _, key := range keys {
			multi.Incr(t.Context(), key)
		}
		_, err := multi.Exec(t.Context())
		expect("MULTI on "+strings.Join(keys, " and "), err)
	}
	pipeline := c.Pipeline()
	commands := []redis.Cmder{pipeline.Eval(t.Context(), "return 1", []string{"a"}), pipeline.Set(t.Context(), "b", 1, 0), pipeline.LPush(t.Context(), "c", 1)}
	_, _ = pipeline.Exec(t.Context())
	for _, command := range commands {
		if command.Err() == nil { // The code depends on whether the client may repeat the pipeline.
			t.Errorf("%s has succeeded in a pipeline", command.Name())
		}
	}
	for _, keys := range []int{2, 4, 100} { // A pipeline's route depends on its length.
		writes := c.Pipeline()
		for i := range keys {
			writes.Incr(t.Context(), strconv.Itoa(i))
			writes.Expire(t.Context(), strconv.Itoa(i), time.Minute)
		}
		replies, _ := writes.Exec(t.Context())
		for _, reply := range replies {
			mayBeUnsafeToResend := keys == 100 && redis.HasErrorPrefix(reply.Err(), "UNAVAILABLE ")
			if !mayBeUnsafeToResend {
				expect(reply.Name()+" in a pipeline of writes", reply.Err())
			}
		}
	}
	if err := c.Info(t.Context()).Err(); err != nil {
		t.Errorf("INFO: %v", err)
	}
}

// unlistableStore fails the scans for legacy keys while stuck is set, which keeps a migration from finishing. It counts
// the entries that are written meanwhile.
type unlistableStore struct {
	customStore
	stuck, scanFailed atomic.Bool
	written           atomic.Int64
}

func (s *unlistableStore) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	if s.stuck.Load() && bytes.Equal(from, namespace.Unclaimed()[0].Start) {
		s.scanFailed.Store(true)
		return errors.New("the test delays the migration")
	}
	return s.customStore.Scan(ctx, partition, from, visit)
}

func (s *unlistableStore) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if s.stuck.Load() {
		s.written.Add(int64(len(entries)))
	}
	return s.customStore.Apply(ctx, entries, done)
}

// lowerSavedLevel makes a store look like that of a release at another feature level.
func lowerSavedLevel(t *testing.T, store kv.Metadata, level feature.Level) {
	t.Helper()
	var identity struct {
		Format   int           `json:"format"`
		Node     string        `json:"node"`
		Storage  uint64        `json:"storage"`
		Required feature.Level `json:"required"`
		Enabled  feature.Level `json:"enabled"`
	}
	if found, err := kv.LoadJSON(t.Context(), store, "identity", "the identity", &identity); !found || err != nil {
		t.Fatalf("the store has no identity: %v", err)
	}
	identity.Required = level
	identity.Enabled = level
	if err := kv.SaveJSON(t.Context(), store, "identity", "the identity", identity); err != nil {
		t.Fatal(err)
	}
}

// The migration would take a new key of another namespace for a legacy key.
func TestNothingIsServedOrWrittenDuringAMigration(t *testing.T) {
	t.Parallel()
	m := newMedium(t)
	store := &unlistableStore{customStore: m.data}
	m.data = store
	m.durable = true
	cfg := Config{Name: "n1", OpenStore: m.open, Listen: Listen{Redis: "127.0.0.1:0"}}
	before, stop := runStoppable(t, cfg)
	_, do := redisSession(t, before)
	do("MSET k old other old", "OK")
	stop()

	lowerSavedLevel(t, store, feature.Namespaces)
	store.stuck.Store(true)
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	runUntil(t, s)
	eventually(t, func() error {
		if !store.scanFailed.Load() {
			return errors.New("the migration has not begun")
		}
		return nil
	})

	expectHTTPNotReady(t, s.HTTPAddr(), requestsForData())
	expectRedisLoading(t, s.RedisAddr())

	loaded := make(chan error, 1) // A seed comes last, because it keeps clients out by itself.
	go func() {
		_, err := s.LoadOnce(t.Context(), seedOf(client.NDJSON, `{"key":"seed","value":"v"}`))
		loaded <- err
	}()
	expectHTTPNotReady(t, s.HTTPAddr(), requestsForData())
	if written := store.written.Load(); written != 0 {
		t.Errorf("%d entries were written during the migration", written)
	}

	store.stuck.Store(false)
	if err := <-loaded; err != nil {
		t.Errorf("LoadOnce: %v", err)
	}
	_, do = redisSession(t, s)
	do("MGET k other", "[old old]")
}

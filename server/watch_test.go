package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

type watchable interface {
	Watch(context.Context, client.WatchOptions) iter.Seq2[client.Event, error]
}

// expectEvents returns a function that checks the next events, other than heartbeats, and returns the last.
func expectEvents(t *testing.T, db watchable, opts client.WatchOptions) func(want ...string) client.Event {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	next, stop := iter.Pull2(db.Watch(ctx, opts))
	t.Cleanup(func() { cancel(); stop() })
	return func(want ...string) (e client.Event) {
		t.Helper()
		for len(want) > 0 {
			var err error
			e, err, _ = next()
			if e.Kind == client.EventProgress {
				continue
			}
			got := strings.TrimSpace(fmt.Sprintf("%s %s %s%s%s", e.Kind, e.RawKey(), e.Type, e.RawValue(), e.Cause))
			if errors.Is(err, client.ErrUnauthorized) {
				got = "unauthorized"
			}
			if got != want[0] {
				t.Fatalf("got %q, %v, want %q", got, err, want[0])
			}
			want = want[1:]
		}
		return e
	}
}

func TestWatchEvents(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		const hostile = "x\n\nevent: delete\r\ndata: {}\rid: 0\n\nx"
		// Not a transaction: its write-back could follow the start of the watches, which would report the key again.
		if _, err := db.Put(t.Context(), "w/a", []byte("1")); err != nil {
			t.Fatal(err)
		}
		all := expectEvents(t, db.(watchable), client.WatchOptions{Prefix: "w/", Initial: true})
		one := expectEvents(t, db.(watchable), client.WatchOptions{Key: "w/a", NoValues: true})
		all("resync", "put w/a 1", "synced")
		one("synced")
		db.Put(t.Context(), "w/"+hostile, []byte(hostile))
		all("put w/" + hostile + " " + hostile)
		stored, _ := db.Put(t.Context(), "w/a", []byte("\xff"))
		if e := all("put w/a \xff"); `"`+e.Version+`"` != stored.ETag {
			t.Errorf("version %s, ETag %s", e.Version, stored.ETag)
		}
		one("put w/a")
		db.Delete(t.Context(), "w/a")
		all("delete w/a deleted")
		one("delete w/a deleted")
		wantReply(t, db, 1, []string{"HSET", "w/h", "f", "v"})
		all(`put w/h hash{"f":"v"}`)
		wantReply(t, db, 1, []string{"HSET", "w/ë", "ë", "😀"})
		all(`put w/ë hash{"ë":"😀"}`)
	})
}

// awaitWriteBack waits until a key that a transaction has written is in the store, and no longer claimed.
func awaitWriteBack(t *testing.T, s *Server, key string) {
	t.Helper()
	eventually(t, func() error {
		entry, err := s.first.store.Get(t.Context(), []byte(key), nil)
		if err == nil && claim.Is(&entry) {
			return fmt.Errorf("%s is still claimed", key)
		}
		return err
	})
}

func TestWatchLargeCollectionAndFlush(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}})
	mustCommand(t, s, append([]string{"RPUSH", "list"}, numbered("item", 3000)...)...)
	for _, key := range numbered("k", 1100) { // enough for a flush by timestamp
		s.Client().Put(t.Context(), key, nil)
	}
	awaitWriteBack(t, s, "list") // otherwise the watch may report the list twice
	expect := expectEvents(t, s.Client(), client.WatchOptions{Prefix: "list", Initial: true})
	expect("resync", "put list list", "synced")
	mustCommand(t, s, "LSET", "list", "5", "itemX")
	expect("put list list")
	_, send := redisSession(t, s)
	send("FLUSHALL", "OK")
	cursor := expect("resync", "synced").Cursor
	for _, metric := range []string{"thunderdb_watches 1", "thunderdb_watch_events_total 2", "thunderdb_watch_resyncs_total 1"} {
		wantHTTP(t, s, http.MethodGet, "/metrics", "", http.StatusOK, "\n"+metric+"\n")
	}
	for e, err := range s.Client().Watch(t.Context(), client.WatchOptions{Prefix: "list", Cursor: cursor}) {
		if err != nil || e.Kind != client.EventResync {
			t.Errorf("a cursor from before the flush: %+v, %v", e, err)
		}
		break
	}
}

func TestWatchRejectsBadRequests(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	for query, cause := range map[string]string{
		"key=a&prefix=b": "not both", "key=": "key is empty", "cursor=-1": "id of an earlier event", "prefx=a": "prefx",
		"initial=maybe": "initial", "prefix=" + strings.Repeat("k", 1025): "1024",
	} {
		wantHTTP(t, s, http.MethodGet, "/v1/watch?"+query, "", http.StatusBadRequest, cause)
	}
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.HTTPAddr()+"/v1/watch", nil)
	req.Header.Set("Last-Event-ID", "1")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	first := make([]byte, len("event: resync\nid: 0\n"))
	resp.Body.Read(first)
	if string(first) != "event: resync\nid: 0\n" {
		t.Errorf("an old Last-Event-ID got %q", first)
	}
	// The stream stays open: it must not make the shutdown fail.
}

func TestWatchPermissions(t *testing.T) {
	t.Parallel()
	token, file := strings.Repeat("t", 40), filepath.Join(t.TempDir(), "tokens")
	os.WriteFile(file, fmt.Appendf(nil, "app sha256:%x read prefix=_\n", sha256.Sum256([]byte(token))), 0o600)
	s := run(t, Config{Token: "0123456789abcdef", Tokens: file, NotifyKeyspaceEvents: "EA", Listen: Listen{Redis: "127.0.0.1:0"}})
	remote, _ := client.Options{Token: token}.New(s.HTTPAddr())
	for _, opts := range []client.WatchOptions{{}, {Prefix: "secret"}, {Key: "secret"}} {
		for _, err := range remote.Watch(t.Context(), opts) {
			if !errors.Is(err, client.ErrForbidden) {
				t.Fatalf("%+v: %v", opts, err)
			}
		}
	}
	expect := expectEvents(t, remote, client.WatchOptions{Prefix: "_"})
	expect("synced")
	notified := expectMessages(t, &redis.Options{Addr: s.RedisAddr(), Password: token}, "__key*")
	s.Client().Put(t.Context(), "secret", nil)
	s.Client().Put(t.Context(), "_own", nil)
	expect("put _own")
	notified("__keyevent@0__:set _own")
	os.WriteFile(file, nil, 0o600)
	expect("unauthorized")
}

func expectMessages(t *testing.T, opts *redis.Options, pattern string) func(want ...string) {
	pool := testenv.NewRedisClient(opts)
	sub := pool.PSubscribe(t.Context(), pattern)
	t.Cleanup(func() { sub.Close(); pool.Close() })
	if _, err := sub.ReceiveTimeout(t.Context(), patience); err != nil {
		t.Fatal(err)
	}
	return func(want ...string) {
		t.Helper()
		for _, text := range want {
			got, err := sub.ReceiveTimeout(t.Context(), patience)
			if m, ok := got.(*redis.Message); !ok || m.Channel+" "+m.Payload != text {
				t.Fatalf("got %v, %v, want %s", got, err, text)
			}
		}
	}
}

func TestKeyspaceNotificationsThroughAnyNode(t *testing.T) {
	t.Parallel()
	listen := Listen{Redis: "127.0.0.1:0"}
	first := run(t, Config{Name: "n1", Listen: listen})
	second := run(t, Config{Name: "n2", Listen: listen, Cluster: Cluster{Join: []string{first.GossipAddr()}}})
	_, send := redisSession(t, first)
	_, other := redisSession(t, second)
	send("CONFIG SET notify-keyspace-events Kq", "ERR*unknown event class 'q'*")
	send("CONFIG SET notify-keyspace-events KEA", "OK")
	other("CONFIG GET notify-keyspace-events", "*AKE*")
	expect := expectMessages(t, &redis.Options{Addr: second.RedisAddr()}, "__keyevent@2__:*")
	byKey := expectMessages(t, &redis.Options{Addr: first.RedisAddr()}, "__keyspace@2__:k")
	send("SELECT 2", "OK")
	for _, step := range [][3]string{{"SET k v", "set", "OK"}, {"DEL k", "del", "1"}, {"SADD k m", "sadd", "1"}} {
		send(step[0], step[2])
		expect("__keyevent@2__:" + step[1] + " k")
		byKey("__keyspace@2__:k " + step[1])
	}
	send("CONFIG SET notify-keyspace-events Egx", "OK")
	send("SET session v EX 1000", "OK")
	expect("__keyevent@2__:expire session")
	send("PERSIST session", "1")
	expect("__keyevent@2__:persist session")
	send("CONFIG SET notify-keyspace-events Ex", "OK")
	send("PEXPIRE session 300", "1")
	expect("__keyevent@2__:expired session")
}

func TestWatchReconnectsToAnotherNode(t *testing.T) {
	t.Parallel()
	first, err := New(Config{Name: "n1", Store: Store{Discard: true}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- first.Run(ctx) }()
	first.AwaitReady(ctx)
	join := Cluster{Join: []string{first.GossipAddr()}}
	second := run(t, Config{Name: "n2", Cluster: join})
	run(t, Config{Name: "n3", Cluster: join})
	remote, _ := client.New(first.HTTPAddr(), second.HTTPAddr())
	expect := expectEvents(t, remote, client.WatchOptions{Prefix: "w/"})
	expect("synced")
	stop()
	if <-ended != nil {
		t.Error("an open watch made the shutdown fail")
	}
	second.Client().Put(t.Context(), "w/missed", []byte("1"))
	expect("put w/missed 1")
}

func TestWatchReportsEviction(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Store: Store{MaxMemory: 16 << 20, Eviction: "allkeys-lru"}})
	expect := expectEvents(t, s.Client(), client.WatchOptions{Key: "victim"})
	expect("synced")
	s.Client().Put(t.Context(), "victim", []byte("v"))
	expect("put victim v")
	for _, key := range numbered("filler", 4000) {
		if _, err := s.Client().Put(t.Context(), key, make([]byte, 16<<10)); err != nil {
			t.Fatal(err)
		}
	}
	expect("delete victim evicted")
}

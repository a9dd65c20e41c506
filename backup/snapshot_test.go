package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func startWithRedisClient(t *testing.T) (*client.Client, *redis.Client) {
	t.Helper()
	db, addr := startNodeWithRedis(t)
	r := testenv.NewRedisClient(&redis.Options{Addr: addr, MaxRetries: -1})
	t.Cleanup(func() { r.Close() })
	return db, r
}

// keepWriting calls write from several goroutines until stop is called, and returns after the first call.
func keepWriting(t *testing.T, writers int, write func(*rand.Rand) error) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	must(t, write(rand.New(rand.NewPCG(0, 0))))
	for i := range writers {
		running.Go(func() {
			for random := rand.New(rand.NewPCG(1, uint64(i))); !stopped.Load(); {
				if err := write(random); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	return func() { stopped.Store(true); running.Wait() }
}

func restoreAll(t *testing.T, b *Backup, db *client.Client) {
	t.Helper()
	content, err := b.Check(t.Context(), "")
	must(t, err)
	totals, err := b.Restore(t.Context(), db, "", Missing, func(l client.BulkLine) {
		if l.Error != "" {
			t.Error(l.Error)
		}
	})
	if err != nil || totals.Stored != content.Records || totals.Read != content.Records {
		t.Fatalf("restored %+v of %+v: %v", totals, content, err)
	}
}

func TestBackupsDuringTransactionsKeepTotals(t *testing.T) {
	t.Parallel()
	const accounts, items = 200, 6000
	ctx, at := t.Context(), dir(t.TempDir())
	db, r := startWithRedisClient(t)
	lists := []string{"large0", "large1", "small0", "small1"}
	var load strings.Builder
	for i := range items {
		fmt.Fprintf(&load, "filler%d %s\n", i, strings.Repeat("x", 500)) // makes several pages
	}
	_, err := db.Import(ctx, client.Text, strings.NewReader(load.String()), nil)
	must(t, err)
	for _, list := range lists[:2] {
		must(t, r.Eval(ctx, `for i=1,ARGV[1] do redis.call('RPUSH',KEYS[1],KEYS[1]..i) end return 1`, []string{list}, items/2).Err())
	}
	stop := keepWriting(t, 4, func(random *rand.Rand) error {
		_, err := r.TxPipelined(ctx, func(p redis.Pipeliner) error {
			amount := random.Int64N(100)
			p.DecrBy(ctx, "account"+strconv.Itoa(random.IntN(accounts)), amount)
			p.IncrBy(ctx, "account"+strconv.Itoa(random.IntN(accounts)), amount)
			p.LMove(ctx, lists[random.IntN(4)], lists[random.IntN(4)], "LEFT", "RIGHT")
			return nil
		})
		if errors.Is(err, redis.Nil) {
			return nil
		}
		return err
	})
	defer stop()
	for round := range 3 {
		b := backUp(t, db, at, false)
		if (b.After == "") != (round == 0) {
			t.Errorf("backup %d follows %q", round, b.After)
		}
		target, restored := startWithRedisClient(t)
		restoreAll(t, b, target)
		total, seen, count := 0, map[string]bool{}, 0
		for i := range accounts {
			balance, _ := restored.Get(ctx, "account"+strconv.Itoa(i)).Int()
			total += balance
		}
		for _, list := range lists {
			for _, item := range restored.LRange(ctx, list, 0, -1).Val() {
				seen[item], count = true, count+1
			}
		}
		if total != 0 || len(seen) != items || count != items {
			t.Errorf("backup %d has a total of %d, and %d items of which %d are distinct", round, total, count, len(seen))
		}
	}
}

// Each collection is a window of consecutive numbers that a script moves, so any mix of two states shows.
const (
	addScript = `local function add(i)
		redis.call('RPUSH','list',i) redis.call('HSET','hash',i,i) redis.call('SADD','set',i)
		redis.call('ZADD','zset',i,i) redis.call('XADD','stream',i..'-1','n',i) end `
	fillScript  = addScript + `for i=ARGV[1],ARGV[2] do add(i) end return 1`
	slideScript = addScript + `local i=tonumber(redis.call('LPOP','list'))
		redis.call('HDEL','hash',i) redis.call('SREM','set',i) redis.call('ZREM','zset',i) redis.call('XDEL','stream',i..'-1')
		add(i+ARGV[1]) return 1`
)

func TestLargeCollectionsRoundTripWhileModified(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs large collections")
	}
	t.Parallel()
	size := 10_000
	if rounds, _ := strconv.Atoi(os.Getenv("NODETEST_ROUNDS")); rounds > 1 {
		size = 200_000
	}
	ctx, at := t.Context(), dir(t.TempDir())
	db, r := startWithRedisClient(t)
	for from := 1; from <= size; from += 100 {
		must(t, r.Eval(ctx, fillScript, nil, from, from+99).Err())
	}
	must(t, r.Expire(ctx, "hash", time.Hour).Err())
	must(t, r.XGroupCreate(ctx, "stream", "group", "0").Err())
	must(t, r.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "group", Consumer: "c", Streams: []string{"stream", ">"}, Count: 3000}).Err())
	stop := keepWriting(t, 1, func(*rand.Rand) error { return r.Eval(ctx, slideScript, nil, size).Err() })
	defer stop()
	backUp(t, db, at, true)
	b := backUp(t, db, at, false)
	stop()
	if b.After == "" || b.Records() != 5 {
		t.Errorf("got %d records after %q, want an incremental backup of 5", b.Records(), b.After)
	}
	target, restored := startWithRedisClient(t)
	restoreAll(t, b, target)
	first, err := restored.LIndex(ctx, "list", 0).Int()
	must(t, err)
	found := map[string][]string{"list": restored.LRange(ctx, "list", 0, -1).Val(), "hash": restored.HVals(ctx, "hash").Val()}
	found["set"], found["zset"] = restored.SMembers(ctx, "set").Val(), restored.ZRange(ctx, "zset", 0, -1).Val()
	found["stream"] = nil
	for _, m := range restored.XRange(ctx, "stream", "-", "+").Val() {
		found["stream"] = append(found["stream"], fmt.Sprint(m.Values["n"]))
	}
	for key, elements := range found {
		for i, text := range elements {
			if n, _ := strconv.Atoi(text); n < first || n >= first+size || key != "hash" && key != "set" && n != first+i {
				t.Fatalf("element %d of the %s is %s, but the list starts at %d", i, key, text, first)
			}
		}
		if len(elements) != size {
			t.Errorf("the %s has %d elements, want %d", key, len(elements), size)
		}
	}
	if ttl, pending := restored.TTL(ctx, "hash").Val(), restored.XPending(ctx, "stream", "group").Val(); ttl <= 0 || pending == nil || pending.Count != 3000 {
		t.Errorf("got a TTL of %v, and %+v pending", ttl, pending)
	}
	if totals, err := b.Restore(ctx, target, "", Missing, nil); err != nil || totals.Existing != 5 || totals.Stored != 0 {
		t.Errorf("a second restore: %+v, %v", totals, err)
	}
}

func TestBackupRestartsAfterLostSnapshot(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	put(t, db, "a", "1")
	status, err := db.Cluster(t.Context())
	must(t, err)
	var losses atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: status.Members[0].HTTP})
	proxy.ModifyResponse = func(resp *http.Response) error {
		if resp.Request.URL.Path != "/v1/export" || losses.Add(-1) < 0 {
			return nil
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		resp.Body = io.NopCloser(bytes.NewReader(bytes.Replace(body, []byte(`{"done":true}`), []byte(`{"error":{"code":"snapshot_lost"}}`), 1)))
		resp.Header.Del("Content-Length")
		return err
	}
	srv := httptest.NewServer(proxy)
	defer srv.Close()
	proxied, err := client.New(srv.URL)
	must(t, err)
	defer proxied.Close()
	losses.Store(saveAttempts)
	if _, err := Save(t.Context(), proxied, at, true); !errors.Is(err, client.ErrSnapshotLost) {
		t.Errorf("got %v, want a lost snapshot", err)
	}
	losses.Store(saveAttempts - 1)
	backUp(t, proxied, at, true)
	if all, err := List(t.Context(), at); err != nil || len(all) != 1 || all[0].Records() != 1 {
		t.Errorf("got %v, %v, want one backup", all, err)
	}
}

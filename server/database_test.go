package server

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// redisSession returns a function that sends a command on one connection, and checks its reply
// against a glob pattern.
func redisSession(t *testing.T, s *Server) (*redis.Conn, func(command, want string)) {
	t.Helper()
	pool := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr(), Protocol: 2})
	t.Cleanup(func() { _ = pool.Close() })
	conn := pool.Conn()
	return conn, func(command, want string) {
		t.Helper()
		var args []any
		for arg := range strings.SplitSeq(command, " ") {
			args = append(args, arg)
		}
		got, err := conn.Do(t.Context(), args...).Result()
		if err != nil {
			got = err
		}
		if !glob.Match([]byte(strings.ReplaceAll(want, "[", `\[`)), fmt.Append(nil, got)) {
			t.Errorf("%.80q: got %v, want %s", command, got, want)
		}
	}
}

func TestDatabasesAreSeparate(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Name: "n1", Listen: Listen{Redis: "127.0.0.1:0"}})
	_, do := redisSession(t, s)
	forged, long := string(namespace.ID(1).Key([]byte("k"))), strings.Repeat("x", 1024)
	for _, step := range [][2]string{
		{"SET k zero", "OK"}, {"SELECT 16", "*out of range"}, {"SELECT 1", "OK"}, {"GET k", "*nil"}, {"RANDOMKEY", "*nil"},
		{"SET k one EX 999", "OK"}, {"HSET h f v", "1"}, {"SET " + long + " v", "OK"}, {"DEL " + long, "1"}, {"GET ", "*empty key*"},
		{"EVAL return(redis.call('get',KEYS[1])) 1 k", "one"}, {"DBSIZE", "2"}, {"KEYS k*", "[k]"}, {"SCAN 0 TYPE hash", "[* [h]]"}, {"CLIENT INFO", "* db=1 *"},
		{"MOVE k 0", "0"}, {"MOVE k 1", "*are the same"}, {"MOVE h 15", "1"}, {"COPY k k DB 15", "1"}, {"RANDOMKEY", "k"},
		{"INFO keyspace", "*db0:keys=1,expires=0*db1:keys=1,expires=1*db15:keys=2,expires=1*"},
		{"WATCH k", "OK"}, {"SELECT 15", "OK"}, {"RENAME k r", "OK"}, {"SELECT 1", "OK"}, {"MULTI", "OK"}, {"GET k", "QUEUED"}, {"EXEC", "[one]"},
		{"WATCH k", "OK"}, {"SET k one", "OK"}, {"SELECT 0", "OK"}, {"MULTI", "OK"}, {"EXEC", "*nil"},
		{"MULTI", "OK"}, {"GET k", "QUEUED"}, {"SELECT 15", "QUEUED"}, {"HGET h f", "QUEUED"}, {"EXEC", "[zero OK v]"},
		{"FLUSHDB", "OK"}, {"DBSIZE", "0"}, {"RESET", "RESET"}, {"KEYS *", "[k]"}, {"GET " + forged, "*nil"},
	} {
		do(step[0], step[1])
	}
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	for _, db := range []store{remote, s.Client()} {
		if _, err := db.Get(t.Context(), forged); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("%T read database 1: %v", db, err)
		}
		if _, err := db.Batch(t.Context(), []client.BatchOp{client.PutOp(forged, []byte("mine"))}); err != nil {
			t.Error(err)
		}
		do("GET "+forged, "mine")
		do("KEYS \xff*", "["+forged+"]")
		if n, err := remote.DeleteRange(t.Context(), client.KeyRange{Start: "l"}, false); n != 1 {
			t.Errorf("deleted %d keys, %v", n, err)
		}
	}
	do("SELECT 1", "OK")
	do("GET k", "one")
	do("FLUSHALL", "OK")
	do("INFO keyspace", "# Keyspace\r\n")
}

func TestScanPagesAreSmallerThanAPartition(t *testing.T) {
	t.Parallel()
	conn, do := redisSession(t, run(t, Config{Name: "n1", Listen: Listen{Redis: "127.0.0.1:0"}, Store: Store{URL: "disk:" + t.TempDir()}}))
	left := map[string]any{}
	for i := 0; len(left) < 1200; i++ {
		if key := strconv.Itoa(i); kv.Partition([]byte(key), kv.DefaultPartitions) < 3 {
			left[key] = ""
		}
	}
	if err := conn.MSet(t.Context(), left).Err(); err != nil {
		t.Fatal(err)
	}
	for cursor := uint64(0); len(left) > 0; {
		keys, next, err := conn.Scan(t.Context(), cursor, "", 10).Result()
		before := len(left)
		for _, key := range keys {
			delete(left, key)
		}
		cursor = next
		if err != nil || len(keys) > 32 || next >= 1<<53 || before-len(left) != len(keys) || next == 0 && len(left) > 0 {
			t.Fatalf("%d keys, cursor %d, %d keys left, %v", len(keys), next, len(left), err)
		}
	}
	do("DBSIZE", "1200")
	do("FLUSHALL", "OK")
	do("INCR n", "1")
	do("DBSIZE", "1")
	do("KEYS *", "[n]")
}

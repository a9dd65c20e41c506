package server

import (
	"context"
	"crypto/sha1"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

type commander interface {
	store
	Command(ctx context.Context, db int, args []string, opts ...client.Option) (json.RawMessage, error)
	Txn(ctx context.Context, t client.Txn) (*client.TxnResult, error)
}

// withBothClients runs a test with the embedded client and with the HTTP client, each on a new node.
func withBothClients(t *testing.T, test func(*testing.T, commander)) {
	t.Parallel()
	cfg := Config{Limits: Limits{Value: 1000}}
	t.Run("embedded", func(t *testing.T) { test(t, run(t, cfg).Client()) })
	t.Run("http", func(t *testing.T) {
		remote, err := client.New(run(t, cfg).HTTPAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer remote.Close()
		test(t, remote)
	})
}

func wantReply[T any](t *testing.T, db commander, want T, args []string) {
	t.Helper()
	var got T
	reply, err := db.Command(t.Context(), 0, args)
	if err != nil || json.Unmarshal(reply, &got) != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%q: %s, %v, want %v", args, reply, err, want)
	}
}

func TestClientsReadCollections(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		wantReply(t, db, 1, []string{"HSET", "hash", "a", "\xfe"})
		wantReply(t, db, client.Hash{"a": "\xfe"}, []string{"HGETALL", "hash"})
		wantReply(t, db, 1, []string{"HSET", "hash", "\xff", ""})
		wantReply(t, db, client.Hash{"a": "\xfe", "\xff": ""}, []string{"HGETALL", "hash"})
		wantReply(t, db, 3, []string{"ZADD", "zset", "inf", "\xff", "0.1", "b", "0", "a"})
		wantReply(t, db, []client.ScoredMember{{Member: "\xff", Score: math.Inf(1)}, {Member: "b", Score: 0.1}}, []string{"ZPOPMAX", "zset", "2"})

		const want = `[["a",0]]`
		item, err := db.Get(t.Context(), "zset")
		if err != nil || item.Type != "zset" || item.ContentType != "application/json" || string(item.Value) != want {
			t.Errorf("Get: %+v, %v", item, err)
		}
		results, err := db.Batch(t.Context(), []client.BatchOp{client.GetOp("zset")})
		if err != nil || results[0].Type != "zset" || string(results[0].RawValue()) != want {
			t.Errorf("Batch: %+v, %v", results, err)
		}
		for info, err := range db.Keys(t.Context(), "") {
			if err != nil || info.Type != info.Key {
				t.Errorf("Keys: %+v, %v", info, err)
			}
		}
	})
}

func TestClientsRejectInvalidCollectionWrites(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		ctx := t.Context()
		wantReply(t, db, 1, []string{"RPUSH", "list", "a"})
		errorOf := func(_ any, err error) error { return err }
		forged := client.PutOp("list", []byte("\x01\x01\x01b"))
		forged.ContentType = "\x00l"
		for i, c := range []struct{ got, want error }{
			{errorOf(db.Put(ctx, "list", []byte(*forged.Value), client.ContentType(forged.ContentType))), client.ErrBadRequest},
			{errorOf(db.Batch(ctx, []client.BatchOp{forged})), client.ErrBadRequest},
			{db.Append(ctx, "list", []byte("x")), client.ErrRefused},
			{errorOf(db.Command(ctx, 0, []string{"SADD", "list", "x"})), client.ErrRefused},
			{errorOf(db.Command(ctx, 0, []string{"RPUSH", "list", strings.Repeat("x", 1001)})), client.ErrTooLarge},
			{errorOf(db.Command(ctx, 0, []string{"DEL", "list"}, client.IfMatch("*"))), client.ErrBadRequest},
			{errorOf(db.Command(ctx, 0, nil)), client.ErrBadRequest},
		} {
			if !errors.Is(c.got, c.want) || errors.Is(c.got, client.ErrUnclear) {
				t.Errorf("case %d: %v, want %v", i, c.got, c.want)
			}
		}
		wantReply(t, db, []string{"a"}, []string{"LRANGE", "list", "0", "-1"})
	})
}

func TestClientsSelectDatabases(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		for _, args := range [][]string{{"SADD", "a", "x"}, {"RENAMENX", "a", "b"}, {"SCARD", "b"}} {
			if reply, err := db.Command(t.Context(), 15, args); err != nil || string(reply) != "1" {
				t.Errorf("%q: %s, %v", args, reply, err)
			}
		}
		wantReply(t, db, 0, []string{"EXISTS", "a", "b"})
		for _, number := range []int{-1, 16, 256} {
			if _, err := db.Command(t.Context(), number, []string{"GET", "a"}); !errors.Is(err, client.ErrBadRequest) {
				t.Errorf("database %d: %v", number, err)
			}
		}
	})
}

func TestClientsRunScripts(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		const push = "redis.call('PUBLISH', 'pushed', ''); return redis.call('RPUSH', KEYS[1], ARGV[1])"
		sha := fmt.Sprintf("%x", sha1.Sum([]byte(push)))
		wantReply(t, db, sha, []string{"SCRIPT", "LOAD", push})
		wantReply(t, db, 1, []string{"EVALSHA", sha, "1", "list", "\xff"})
		if reply, err := db.Command(t.Context(), 1, []string{"EVAL", push, "1", "list", "x"}); err != nil || string(reply) != "1" {
			t.Errorf("in database 1: %s, %v", reply, err)
		}
		// An error text that looks retryable must not make the client run the script again.
		_, err := db.Command(t.Context(), 0, []string{"EVAL", "redis.call('RPUSH', KEYS[1], 'once'); return {err='CLUSTERDOWN x'}", "1", "list"})
		if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "CLUSTERDOWN x") {
			t.Errorf("a script's error: %v", err)
		}
		wantReply(t, db, []client.String{"\xff", "once"}, []string{"EVAL_RO", "return redis.call('LRANGE', KEYS[1], 0, -1)", "1", "list"})
	})
}

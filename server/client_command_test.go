package server

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

type commander interface {
	store
	Command(ctx context.Context, args []string, opts ...client.Option) (json.RawMessage, error)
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

func wantReply[T any](t *testing.T, db commander, want T, args []string, opts ...client.Option) {
	t.Helper()
	var got T
	reply, err := db.Command(t.Context(), args, opts...)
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
			{errorOf(db.Command(ctx, []string{"SADD", "list", "x"})), client.ErrRefused},
			{errorOf(db.Command(ctx, []string{"RPUSH", "list", strings.Repeat("x", 1000)})), client.ErrTooLarge},
			{errorOf(db.Command(ctx, []string{"DEL", "list"}, client.IfMatch("*"))), client.ErrBadRequest},
			{errorOf(db.Command(ctx, nil)), client.ErrBadRequest},
		} {
			if !errors.Is(c.got, c.want) || errors.Is(c.got, client.ErrUnclear) {
				t.Errorf("case %d: %v, want %v", i, c.got, c.want)
			}
		}
		wantReply(t, db, []string{"a"}, []string{"LRANGE", "list", "0", "-1"})
	})
}

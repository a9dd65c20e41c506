package server

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/txn/condtxn"
)

func withValues(op client.TxnOp) client.TxnOp {
	op.Values = true
	return op
}

// describeRange returns the result of an operation on a range.
func describeRange(r *client.BatchResult) string {
	if r.Count != nil {
		return fmt.Sprint(*r.Count)
	}
	var parts []string
	for _, k := range r.Keys {
		part := k.RawKey()
		if value := string(k.RawValue()); value != "" {
			part += "=" + value
		}
		parts = append(parts, part)
	}
	if !*r.Complete {
		parts = append(parts, "...")
	}
	return strings.Join(parts, " ")
}

func TestTxnListsAndDeletesRanges(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		reserved := string(namespace.Internal.Key([]byte("txn/")))
		for _, key := range []string{"c", "c/a", "c/b", "c/\xff", "c0", reserved} {
			if _, err := db.Put(t.Context(), key, []byte("v")); err != nil {
				t.Fatal(err)
			}
		}
		wantReply(t, db, 1, []string{"HSET", "c/hash", "f", "v"})
		tree := client.KeyRange{Prefix: "c/"}
		steps := []struct {
			op   client.TxnOp
			want string
		}{
			{op: client.TxnDelete("c/a")},
			{op: client.TxnPut("c/c", []byte("new"))},
			{withValues(client.TxnList(tree, 0)), "c/b=v c/c=new c/hash={\"f\":\"v\"} c/\xff=v"},
			{client.TxnList(tree, 2), "c/b c/c ..."},
			{client.TxnList(tree, 4), "c/b c/c c/hash c/\xff"},
			{client.TxnList(client.KeyRange{Prefix: "c/", Reverse: true}, 2), "c/\xff c/hash ..."},
			{client.TxnList(client.KeyRange{Start: "c", End: "c/c"}, 0), "c c/b"},
			{client.TxnList(client.KeyRange{Prefix: "d", End: "c"}, 0), ""},
			{client.TxnDeleteRange(client.KeyRange{Prefix: "c/", Start: "c/\xff"}), "1"},
			{client.TxnDeleteRange(tree), "3"},
			{client.TxnDeleteRange(tree), "0"},
			{op: client.TxnPut("c/b", []byte("again"))},
			{withValues(client.TxnList(client.KeyRange{}, 0)), "c=v c/b=again c0=v " + reserved + "=v"},
		}
		var ops []client.TxnOp
		for _, step := range steps {
			ops = append(ops, step.op)
		}
		for i, r := range mustTxn(t, db, ops...) {
			if r.Key == nil && describeRange(&r) != steps[i].want {
				t.Errorf("operation %d: got %q, want %q", i, describeRange(&r), steps[i].want)
			}
		}
		wantReply(t, db, 1, []string{"EXISTS", "c/a", "c/b", "c/c", "c/hash"})
	})
}

func TestTxnListsKeysAsAListingDoes(t *testing.T) {
	t.Parallel()
	db := run(t, Config{}).Client()
	put := client.TxnPut("k/text", []byte("value"))
	put.TTL = "1h"
	mustTxn(t, db, put)
	wantReply(t, db, 3000, append([]string{"RPUSH", "k/large"}, numbered("item", 3000)...))
	listed := mustTxn(t, db, withValues(client.TxnList(client.KeyRange{Prefix: "k/"}, 0)))[0].Keys
	got := map[string]string{}
	for _, k := range listed {
		got[k.RawKey()] = fmt.Sprint(k.ETag, k.Size, k.Type, k.Expires, len(k.Elements))
	}
	for k, err := range db.Keys(t.Context(), "k/") {
		if want := fmt.Sprint(k.ETag, k.Size, k.Type, k.Expires, 0); err != nil || got[k.Key] != want {
			t.Errorf("%s: got %s, want %s, %v", k.Key, got[k.Key], want, err)
		}
	}
}

func TestTxnAboveTheLimitsOfARangeChangesNothing(t *testing.T) {
	t.Parallel()
	db := run(t, Config{}).Client()
	putAll := func(prefix string, count int, value []byte) {
		for first := 0; first < count; first += 1000 {
			var puts []client.BatchOp
			for i := first; i < min(count, first+1000); i++ {
				puts = append(puts, client.PutOp(fmt.Sprintf("%s%05d", prefix, i), value))
			}
			if _, err := db.Batch(t.Context(), puts); err != nil {
				t.Fatal(err)
			}
		}
	}
	putAll("many/", condtxn.MaxRangeKeys+1, nil)
	for i := range 33 {
		putAll(fmt.Sprint("large/", i), 1, bytes.Repeat([]byte("x"), 1<<20))
	}
	for _, r := range []client.KeyRange{{Prefix: "many/"}, {Prefix: "large/"}} {
		for _, op := range []client.TxnOp{client.TxnDeleteRange(r), client.TxnList(r, 0)} {
			_, err := db.Txn(t.Context(), client.Txn{Then: []client.TxnOp{client.TxnPut("first", nil), op}})
			if !errors.Is(err, client.ErrTooLarge) || !strings.Contains(err.Error(), "then[1]: the transaction is too large: a range can have at most 10000 keys") {
				t.Errorf("%s of %s: %v", op.Op, r.Prefix, err)
			}
		}
		if got := mustTxn(t, db, client.TxnList(r, 2))[0]; len(got.Keys) != 2 {
			t.Errorf("the first two keys of %s are %s", r.Prefix, describeRange(&got))
		}
	}
	wantReply(t, db, 0, []string{"EXISTS", "first"})
	many := client.KeyRange{Prefix: "many/"}
	results := mustTxn(t, db, client.TxnDelete("many/00000"), client.TxnDeleteRange(many), client.TxnPut("many/new", nil), client.TxnList(many, 0))
	if deleted, left := describeRange(&results[1]), describeRange(&results[3]); deleted != "10000" || left != "many/new" {
		t.Errorf("%s keys were deleted, and %.100s are left", deleted, left)
	}
}

func TestTxnRefusesAmbiguousRanges(t *testing.T) {
	t.Parallel()
	remote, err := client.New(run(t, Config{}).HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	for op, want := range map[string]string{
		`"op":"delete","prefix":""`:                  "prefix is empty",
		`"op":"delete","prefix_b64":""`:              "prefix is empty",
		`"op":"delete","start":"a","end":""`:         "end is empty",
		`"op":"delete"`:                              "neither key nor key_b64",
		`"op":"delete","key":"a","prefix":"a"`:       "key does not apply",
		`"op":"delete","prefix":"a","limit":1`:       "limit does not apply",
		`"op":"delete","key":"a","limit":1`:          "limit does not apply",
		`"op":"delete","start":"b","end":"a"`:        "sorts after",
		`"op":"list","key":"a"`:                      "key does not apply",
		`"op":"list","prefix":"a","limit":0`:         "want a number from 1 to 10000",
		`"op":"list","prefix":"a","limit":10001`:     "want a number from 1 to 10000",
		`"op":"list","prefix":"a","reverse":"false"`: "want true or false",
		`"op":"list","match":"a*"`:                   "unknown field",
		`"op":"get","prefix":"a"`:                    "apply only to list and delete",
	} {
		_, err := remote.TxnJSON(t.Context(), []byte(`{"else":[{`+op+`}]}`))
		if !errors.Is(err, client.ErrBadRequest) || !strings.Contains(err.Error(), "else[0]") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", op, err, want)
		}
	}
	if _, err := remote.Txn(t.Context(), client.Txn{Then: []client.TxnOp{client.TxnDeleteRange(client.KeyRange{})}}); !errors.Is(err, client.ErrBadRequest) {
		t.Errorf("the deletion of the zero range: %v", err)
	}
}

func TestTxnRangesNeedTheirPermissions(t *testing.T) {
	t.Parallel()
	const writerToken = "ffeeddccbbaa99887766554433221100"
	file := filepath.Join(t.TempDir(), "clients")
	clients := fmt.Appendf(nil, "shop sha256:%x read write prefix=shop/\ncareful sha256:%x read write no-flush\nwriter sha256:%x write\n",
		sha256.Sum256([]byte(shopToken)), sha256.Sum256([]byte(carefulToken)), sha256.Sum256([]byte(writerToken)))
	if err := os.WriteFile(file, clients, 0o600); err != nil {
		t.Fatal(err)
	}
	n := &deletionNode{t: t, Server: run(t, Config{Token: ownerToken, Tokens: file})}
	for _, test := range []struct {
		token, op string
		want      int
	}{
		{shopToken, `"op":"delete","prefix":"shop/a"`, http.StatusOK},
		{shopToken, `"op":"list","start":"shop/a","end":"shop/b"`, http.StatusOK},
		{shopToken, `"op":"delete","prefix":"shop"`, http.StatusForbidden},
		{shopToken, `"op":"list","start":"shop/a"`, http.StatusForbidden},
		{shopToken, `"op":"list"`, http.StatusForbidden},
		{carefulToken, `"op":"list"`, http.StatusOK},
		{carefulToken, `"op":"delete","prefix":"shop/"`, http.StatusForbidden},
		{writerToken, `"op":"list","prefix":"shop/"`, http.StatusForbidden},
		{writerToken, `"op":"delete","prefix":"shop/"`, http.StatusForbidden},
	} {
		n.expectStatus(test.token, "POST", "/v1/txn", `{"else":[{`+test.op+`}]}`, test.want)
	}
}

func TestTxnLogsTheDeletionOfARange(t *testing.T) {
	t.Parallel()
	n := runDeletionNode(t)
	const body = `{"if":[{"key":"a/1","exists":false}],"then":[{"op":"delete","prefix":"b/"},{"op":"put","key":"a/1","value":""}],
		"else":[{"op":"list","prefix":"a/"},{"op":"delete","prefix":"a/"}]}`
	n.expectStatus(shopToken, "POST", "/v1/txn?db=2", body, http.StatusOK)
	n.expectLog("range deletion aborted, and has deleted nothing", `token_name=shop db=2 prefix="a/"`)
	n.expectStatus(shopToken, "POST", "/v1/txn?db=2", body, http.StatusOK)
	n.expectLog("range deletion finished", `token_name=shop db=2 prefix="a/" keys=1`)
}

package server

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func embeddedAndRemote(t *testing.T, s *Server, token string) []store {
	remote, err := client.Options{Token: token}.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { remote.Close() })
	return []store{s.Client(), remote}
}

func listRecords(t *testing.T, db store, r client.KeyRange, limit int) (all []client.Record, err error) {
	for record, err := range db.Records(t.Context(), r, limit) {
		if err != nil {
			return all, err
		}
		all = append(all, record)
	}
	return all, nil
}

func TestListedRecordsMatchWatchEvents(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	mustCommand(t, s, append([]string{"RPUSH", "large"}, numbered("item", 3000)...)...)
	mustCommand(t, s, "HSET", "hash", "name", "Ada")
	mustCommand(t, s, "SET", "empty", "", "EX", "100000")
	mustCommand(t, s, "SET", "binary\xff", "\xfe\x00")
	s.Client().Put(t.Context(), "json", []byte("{\"é\":1}\n"), client.ContentType("application/json"))
	mustCommand(t, s, "MSETNX", "claimed1", "one", "claimed2", "two")
	want := map[string]client.Record{}
	for e, err := range s.Client().Watch(t.Context(), client.WatchOptions{Initial: true}) {
		if err != nil || e.Kind == client.EventSynced {
			break
		}
		want[e.RawKey()] = e.Record
	}
	for _, db := range embeddedAndRemote(t, s, "") {
		got, err := listRecords(t, db, client.KeyRange{}, 0)
		if err != nil || len(got) != 7 {
			t.Fatalf("%T: got %d records, %v; want 7", db, len(got), err)
		}
		for _, r := range got {
			if !reflect.DeepEqual(r, want[r.RawKey()]) {
				t.Errorf("%T: %q is %+v, want %+v", db, r.RawKey(), r, want[r.RawKey()])
			}
		}
	}
	wantHTTP(t, s, "GET", "/v1/keys?values=true&match=*ty", "", http.StatusOK, `"value":"","content_type":"application/octet-stream"}],`)
	wantHTTP(t, s, "GET", "/v1/keys?values=false&prefix=json", "", http.StatusOK, `"size":9}],`)
}

func TestLargeValuesAreListedInSeveralPages(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	keys := numbered("k", 8)
	padding := strings.Repeat("x", 300_000)
	for pair := range slices.Chunk(keys, 2) { // A transaction leaves its keys claimed for a while.
		mustCommand(t, s, "MSETNX", pair[0], pair[0]+padding, pair[1], pair[1]+padding)
	}
	expect := func(db store, r client.KeyRange, limit int, want []string) {
		t.Helper()
		records, err := listRecords(t, db, r, limit)
		var got []string
		for _, record := range records {
			got = append(got, strings.TrimSuffix(string(record.RawValue()), padding))
		}
		if r.Start == "" {
			slices.Sort(got)
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%T, %+v: got %.9q, %v; want %q", db, r, got, err, want)
		}
	}
	for _, db := range embeddedAndRemote(t, s, "") {
		wantHTTP(t, s, "GET", "/v1/keys?values=true", "", http.StatusOK, `"complete":false`)
		wantHTTP(t, s, "GET", "/v1/keys?values=true&sort=true", "", http.StatusOK, `"complete":false`)
		expect(db, client.KeyRange{Prefix: "k"}, 0, keys)
		expect(db, client.KeyRange{Start: keys[1]}, 5, keys[1:6])
		expect(db, client.KeyRange{Start: keys[1], End: keys[7]}, 0, keys[1:7])
	}
}

func TestListedHashOmitsExpiredFields(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	mustCommand(t, s, "HSET", "hash", "kept", "1", "expired", "2")
	mustCommand(t, s, "HPEXPIRE", "hash", "20", "FIELDS", "1", "expired")
	eventually(t, func() error {
		item, err := s.Client().Get(t.Context(), "hash")
		if err == nil && string(item.Value) != `{"kept":"1"}` {
			return fmt.Errorf("the hash is %s", item.Value)
		}
		return err
	})
	wantHTTP(t, s, "GET", "/v1/keys?values=true", "", http.StatusOK, `"elements":{"kept":"1"}`)
}

func TestListingValuesRejectsBadRequests(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	for _, query := range []string{"values=maybe", "values=", "values=true&values=false"} {
		wantHTTP(t, s, "GET", "/v1/keys?"+query, "", http.StatusBadRequest, "values")
	}
	for _, db := range embeddedAndRemote(t, s, "") {
		for limit, r := range map[int]client.KeyRange{-1: {}, 0: {Start: "b", End: "a"}} {
			if _, err := listRecords(t, db, r, limit); !errors.Is(err, client.ErrBadRequest) {
				t.Errorf("%T, %+v, limit %d: got %v", db, r, limit, err)
			}
		}
	}
}

func TestListingValuesNeedsPermissionToReadThem(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "tokens")
	os.WriteFile(file, fmt.Appendf(nil, "shop sha256:%x read prefix=shop/\nwriter sha256:%x write\n",
		sha256.Sum256([]byte(shopToken)), sha256.Sum256([]byte(carefulToken))), 0o600)
	s := run(t, Config{Token: ownerToken, Tokens: file})
	for _, c := range []struct {
		token string
		keys  client.KeyRange
		want  error
	}{
		{shopToken, client.KeyRange{Prefix: "shop/"}, nil},
		{shopToken, client.KeyRange{Prefix: "shop"}, client.ErrForbidden},
		{shopToken, client.KeyRange{Start: "shop/"}, client.ErrForbidden},
		{carefulToken, client.KeyRange{Prefix: "shop/"}, client.ErrForbidden},
	} {
		if _, err := listRecords(t, embeddedAndRemote(t, s, c.token)[1], c.keys, 0); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v, want %v", c.keys, err, c.want)
		}
		remote := embeddedAndRemote(t, s, c.token)[1].(*client.Client)
		if _, err := remote.ChildPage(t.Context(), c.keys, "/", "", 0); !errors.Is(err, c.want) {
			t.Errorf("the folders of %+v: got %v, want %v", c.keys, err, c.want)
		}
	}
}

func TestListedVersionWorksInEveryCondition(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	for _, db := range embeddedAndRemote(t, s, "") {
		mustCommand(t, s, "SET", "k", "old")
		records, err := listRecords(t, db, client.KeyRange{}, 0)
		if err != nil || len(records) != 1 {
			t.Fatalf("%T: listed %v, %v; want one record", db, records, err)
		}
		version := records[0].Version
		if _, err := db.Get(t.Context(), "k", client.IfNoneMatch(version)); !errors.Is(err, client.ErrNotModified) {
			t.Errorf("%T: IfNoneMatch returned %v, want ErrNotModified", db, err)
		}
		check := client.Txn{If: []client.Condition{client.IfETag("k", version)}, Then: []client.TxnOp{client.TxnGet("k")}}
		if result, err := db.(commander).Txn(t.Context(), check); err != nil || !result.Succeeded {
			t.Errorf("%T: IfETag returned %+v, %v; want success", db, result, err)
		}
		for _, want := range []error{nil, client.ErrPrecondition} {
			if _, err := db.Put(t.Context(), "k", []byte("new"), client.IfMatch(version)); !errors.Is(err, want) {
				t.Errorf("%T: IfMatch returned %v, want %v", db, err, want)
			}
		}
	}
}

func TestEmbeddedClientListsRecordsInReverse(t *testing.T) {
	t.Parallel()
	s := startStoreServers(t, "memory")[0]
	mustBatch(t, remoteOf(t, s), []string{"a", "log/1", "log/2", "log/3", "log/4", "log/5", "log/6", "z"}, putEmpty)
	var keys []string
	for r, err := range s.Client().Records(t.Context(), client.KeyRange{Prefix: "log/", Reverse: true}, 5) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, r.RawKey())
	}
	if want := []string{"log/6", "log/5", "log/4", "log/3", "log/2"}; !slices.Equal(keys, want) {
		t.Errorf("got %q, want %q", keys, want)
	}
}

func TestCountSelectsKeysAsAListingDoes(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		wantReply(t, db, "OK", []string{"MSET", "a", "v", "b/1", "v", "b/2", "v", "b/3", "v", "c", "v"})
		wantReply(t, db, 1, []string{"DEL", "b/2"})
		for r, want := range map[client.KeyRange]int64{
			{}: 4, {Prefix: "b/"}: 2, {Prefix: "b/", Reverse: true}: 2, {Start: "b/3"}: 2, {Prefix: "b", End: "b/3"}: 1, {Prefix: "none"}: 0,
		} {
			if got, err := db.Count(t.Context(), r); got != want || err != nil {
				t.Errorf("%+v: got %d, %v, want %d", r, got, err, want)
			}
		}
		if _, err := db.Count(t.Context(), client.KeyRange{Start: "b", End: "a"}); !errors.Is(err, client.ErrBadRequest) {
			t.Errorf("a range that ends before it starts: %v", err)
		}
	})
}

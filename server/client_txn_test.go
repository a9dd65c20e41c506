package server

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

func mustTxn(t *testing.T, db commander, ops ...client.TxnOp) []client.BatchResult {
	t.Helper()
	result, err := db.Txn(t.Context(), client.Txn{Then: ops})
	if err != nil || !result.Succeeded || len(result.Results) != len(ops) {
		t.Fatalf("%+v, %v", result, err)
	}
	return result.Results
}

func TestTxnOperations(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		reserved := string(namespace.Internal.Key([]byte("txn/head")))
		wantReply(t, db, 1, []string{"HSET", "hash", "f", "v"})
		put := client.TxnPut("a", []byte("\"x"))
		put.TTL, put.ContentType = "1h", "text/html"
		results := mustTxn(t, db, client.TxnGet(reserved), client.TxnPut(reserved, nil), put, client.TxnAppend("a", []byte("\xff")),
			client.TxnGet("a"), client.TxnAdd("n", -2), client.TxnPut("n", []byte("1")), client.TxnDelete("n"), client.TxnGet("n"), client.TxnGet("hash"))
		var got []string
		for _, r := range results {
			got = append(got, fmt.Sprintf("%s %d %s%s", r.Op, r.Status, r.Type, r.RawValue()))
		}
		const want = "get 404 |put 201 |put 201 |append 204 |get 200 \"x\xff|add 200 -2|put 204 |delete 204 |get 404 |get 200 hash{\"f\":\"v\"}"
		if strings.Join(got, "|") != want || results[0].RawKey() != reserved || results[2].ETag == results[3].ETag {
			t.Errorf("results: %q", got)
		}
		item, err := db.Get(t.Context(), "a")
		if err != nil || item.ETag != results[3].ETag || item.ContentType != "text/html" || time.Until(item.Expires).Round(time.Hour) != time.Hour {
			t.Fatalf("after the transaction: %+v, %v, want ETag %s", item, err, results[3].ETag)
		}
		if _, err := db.Put(t.Context(), "a", nil, client.IfMatch(item.ETag)); err != nil {
			t.Errorf("compare-and-swap with the transaction's ETag: %v", err)
		}
	})
}

func TestTxnConditions(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		old := mustTxn(t, db, client.TxnPut("n", []byte("9")))[0].ETag
		stored, err := db.Put(t.Context(), "n", []byte("10"))
		if err != nil {
			t.Fatal(err)
		}
		for i, pair := range [][2]client.Condition{ // true, false
			{client.IfExists("n"), client.IfExists("none")},
			{client.IfMissing("none"), client.IfMissing("n")},
			{client.IfETag("n", stored.ETag), client.IfETag("n", old)},
			{client.IfNotETag("n", old), client.IfNotETag("n", strings.Trim(stored.ETag, `"`))},
			{client.IfValue("n", []byte("10")), client.IfValue("none", nil)},
			{client.IfNotValue("none", nil), client.IfNotValue("n", []byte("10"))},
			{client.IfAtLeast("n", 10), client.IfAtLeast("n", 11)},
			{client.IfAtLeast("n", 9), client.IfAtLeast("none", 1)},
			{client.IfAtMost("n", 10), client.IfAtMost("n", 9)},
			{client.IfAtMost("none", 1), client.IfAtMost("none", -1)},
		} {
			for branch, conditions := range map[string][]client.Condition{"then": pair[:1], "else": pair[:]} {
				result, err := db.Txn(t.Context(), client.Txn{
					If: conditions, Then: []client.TxnOp{client.TxnGet("then")}, Else: []client.TxnOp{client.TxnGet("else")},
				})
				if err != nil || result.Succeeded != (branch == "then") || result.Results[0].RawKey() != branch {
					t.Errorf("pair %d: %+v, %v, want %s", i, result, err, branch)
				}
			}
		}
	})
}

func TestFailedTxnChangesNothing(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		mustTxn(t, db, client.TxnPut("text", make([]byte, 1000)), client.TxnAdd("max", math.MaxInt64))
		for i := range 3 {
			wantReply(t, db, i+1, []string{"RPUSH", "large", strings.Repeat("x", 600)})
		}
		for _, c := range []struct {
			op   client.TxnOp
			want error
		}{
			{client.TxnAdd("text", 1), client.ErrRefused},
			{client.TxnAdd("max", 1), client.ErrRefused},
			{client.TxnAppend("large", nil), client.ErrRefused},
			{client.TxnAppend("text", []byte("x")), client.ErrTooLarge},
			{client.TxnPut("text", make([]byte, 1001)), client.ErrTooLarge},
			{client.TxnGet("large"), client.ErrTooLarge},
			{client.TxnGet(""), client.ErrBadRequest},
		} {
			_, err := db.Txn(t.Context(), client.Txn{Then: []client.TxnOp{client.TxnPut("first", nil), c.op}})
			if !errors.Is(err, c.want) || errors.Is(err, client.ErrUnclear) || !strings.Contains(err.Error(), "then[1]") {
				t.Errorf("%s %s: %v, want %v", c.op.Op, *c.op.Key, err, c.want)
			}
		}
		for _, c := range []client.Condition{client.IfAtMost("text", 0), client.IfNotValue("large", nil)} {
			if _, err := db.Txn(t.Context(), client.Txn{If: []client.Condition{c}}); !errors.Is(err, client.ErrRefused) {
				t.Errorf("condition on %s: %v", *c.Key, err)
			}
		}
		if _, err := db.Get(t.Context(), "first"); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a failed transaction has written: %v", err)
		}
	})
}

func TestConcurrentTransfersNeverOverdraw(t *testing.T) {
	withBothClients(t, func(t *testing.T, db commander) {
		mustTxn(t, db, client.TxnAdd("from", 50))
		var group sync.WaitGroup
		for range 8 {
			group.Go(func() {
				for range 10 {
					if _, err := db.Txn(t.Context(), client.Txn{
						If:   []client.Condition{client.IfAtLeast("from", 1)},
						Then: []client.TxnOp{client.TxnAdd("from", -1), client.TxnAdd("to", 1)},
					}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		group.Wait()
		wantReply(t, db, []string{"0", "50"}, []string{"MGET", "from", "to"})
	})
}

func TestTxnMetricsAndKeyCounts(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"memory", "disk:" + t.TempDir()} {
		s := run(t, Config{Store: Store{URL: store}})
		db := s.Client()
		mustTxn(t, db, client.TxnPut("a", nil), client.TxnPut("b", nil))
		list := []string{"RPUSH", "large"}
		for i := range 100 {
			list = append(list, strings.Repeat(strconv.Itoa(i), 200))
		}
		wantReply(t, db, 100, list)
		resp, err := http.Get("http://" + s.HTTPAddr() + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		for _, want := range []string{"thunderdb_txn_executor 1", "thunderdb_txn_journals 1", "thunderdb_txn_moves_total 0", "thunderdb_txn_takeovers_total 1", "thunderdb_keys 3"} {
			if name, _, _ := strings.Cut(want, " "); !strings.Contains(string(text), "\n"+want+"\n") {
				t.Errorf("%s: %s, want %s", store, regexp.MustCompile("(?m)^"+name+" .*").Find(text), want)
			}
		}
	}
}

// BenchmarkTxn runs transfers between 1,000 accounts over HTTP, from 50 clients, on one node.
func BenchmarkTxn(b *testing.B) {
	db, err := client.New(run(b, Config{}).HTTPAddr())
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	b.SetParallelism(max(1, 50/runtime.GOMAXPROCS(0)))
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			from, to := strconv.Itoa(rand.IntN(1000)), strconv.Itoa(rand.IntN(1000))
			if _, err := db.Txn(b.Context(), client.Txn{
				If:   []client.Condition{client.IfAtLeast(from, math.MinInt32)},
				Then: []client.TxnOp{client.TxnAdd(from, -1), client.TxnAdd(to, 1)},
			}); err != nil {
				b.Error(err)
			}
		}
	})
}

package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	api "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/internal/vocab/importstate"
	"github.com/thunderdb/thunderdb/kv"
)

// batchCountingStore takes some time for each batch of an import, and counts the batches.
type batchCountingStore struct {
	*store
	batches *atomic.Int64
}

func (s batchCountingStore) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if len(entries) > 10 {
		s.batches.Add(1)
		time.Sleep(100 * time.Millisecond)
	}
	return s.store.Apply(ctx, entries, done)
}

func TestImportUsesSmallBatchesOnlyBesideClients(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	Bubble(t, func(t *testing.T) {
		c := newCheckedCluster(t, Options{Replicas: 1, Timeout: skew.Timeout})
		var batches atomic.Int64
		c.wrapStore = func(s *store) kv.Store { return batchCountingStore{s, &batches} }
		c.Start("n1")
		c.Start("n2")
		c.AwaitSettled()
		c.Pass(10 * time.Second)
		c.expect("1", "n1", "HSET", importstate.Key, importstate.Token, "t") // A status then reads this key.

		transport := &http.Transport{DialContext: c.dialHTTP}
		defer transport.CloseIdleConnections()
		first, err := api.Options{HTTP: &http.Client{Transport: transport}}.New("n1")
		must(t, err)
		second, err := api.Options{HTTP: &http.Client{Transport: transport}}.New("n2")
		must(t, err)

		const records = 12_000
		for _, test := range []struct {
			beside    string
			request   func()
			wantSmall bool
		}{
			{"nothing", func() {}, false},
			{"reads on the same node", func() { c.do("n1", "GET", "a") }, true},
			{"writes on another node", func() { c.do("n2", "SET", "a", "v") }, true},
			{"scripts on another node", func() { c.do("n2", "EVAL", "return redis.call('mset','b',1,'c',2)", "2", "b", "c") }, true},
			{"listings on another node", func() { c.do("n2", "SCAN", "0") }, true},
			{"other imports", func() { importRecords(t, second, 5) }, false},
			{"health checks", func() { checkHealth(t, c, second) }, false},
		} {
			c.Pass(time.Minute)
			batches.Store(0)
			ctx, stop := context.WithCancel(t.Context())
			var other sync.WaitGroup
			other.Go(func() {
				for sleep.For(ctx, 30*time.Millisecond) {
					test.request()
				}
			})
			c.Pass(time.Second)
			importRecords(t, first, records)
			stop()
			other.Wait()
			mean := records / batches.Load()
			if isSmall := mean < 300; isSmall != test.wantSmall {
				t.Errorf("beside %s, the mean batch had %d records; want small batches: %t", test.beside, mean, test.wantSmall)
			}
		}
	})
}

func importRecords(t *testing.T, db *api.Client, count int) {
	t.Helper()
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, "%d/%d v\n", count, i)
	}
	if _, err := db.Import(t.Context(), api.Text, strings.NewReader(text.String()), nil); err != nil {
		t.Errorf("import: %v", err)
	}
}

// checkHealth sends what balancers and monitoring send to n2.
func checkHealth(t *testing.T, c *txnCluster, db *api.Client) {
	t.Helper()
	for _, command := range []string{"PING", "INFO", "DBSIZE"} {
		c.do("n2", command)
	}
	if err := db.Ready(t.Context()); err != nil {
		t.Errorf("readiness: %v", err)
	}
	if _, err := db.Cluster(t.Context()); err != nil {
		t.Errorf("status: %v", err)
	}
}

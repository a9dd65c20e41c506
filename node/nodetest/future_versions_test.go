package nodetest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	api "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// futureKeys is how many keys these tests write while the timestamps of n2 are an hour ahead.
const futureKeys = 40

// aftermath is what happens to a cluster between those writes and the request under test.
type aftermath struct {
	name     string
	replicas int
	run      func(t *testing.T, c *txnCluster)
}

var aftermaths = []aftermath{
	{"nothing", 3, func(*testing.T, *txnCluster) {}},
	{"all restart", 3, func(_ *testing.T, c *txnCluster) { restartAll(c) }},
	{"the writer is down", 3, func(_ *testing.T, c *txnCluster) { c.Kill("n2") }},
	{"the writer is down, and the others restart", 3, func(_ *testing.T, c *txnCluster) {
		c.Kill("n2")
		restartAll(c)
	}},
	{"the writer is replaced", 3, replaceWriter},
	{"the writer is replaced, and all restart", 3, func(t *testing.T, c *txnCluster) {
		replaceWriter(t, c)
		restartAll(c)
	}},
	{"the only replica is replaced, and all restart", 1, func(t *testing.T, c *txnCluster) {
		replaceWriter(t, c)
		restartAll(c)
	}},
}

func replaceWriter(t *testing.T, c *txnCluster) {
	t.Helper()
	c.Join("n4")
	must(t, c.Leave(t.Context(), "n2"))
	c.AwaitSettled()
}

func restartAll(c *txnCluster) {
	names := c.Live()
	for _, name := range names {
		c.Kill(name)
	}
	for _, name := range names {
		c.Restart(name)
	}
}

// withFutureVersions runs a test after each aftermath. The keys have the value "old", and some have future versions.
func withFutureVersions(t *testing.T, run func(t *testing.T, c *txnCluster, db *api.Client)) {
	t.Helper()
	for _, after := range aftermaths {
		t.Run(after.name, func(t *testing.T) {
			t.Parallel()
			txnScenario(t, Options{Replicas: after.replicas}, func(t *testing.T, c *txnCluster) {
				writeFutureKeys(t, c)
				after.run(t, c)
				c.Pass(20 * time.Second)

				transport := &http.Transport{DialContext: c.dialHTTP}
				defer transport.CloseIdleConnections()
				db, err := api.Options{HTTP: &http.Client{Transport: transport}}.New("n1")
				must(t, err)
				run(t, c, db)
			})
		})
	}
}

// writeFutureKeys lets the clock of n2 run an hour ahead, corrects it, and then writes the keys.
func writeFutureKeys(t *testing.T, c *txnCluster) {
	t.Helper()
	c.Clock("n2").Set(time.Hour)
	c.Pass(2 * time.Second)
	c.Stop("n2")
	c.Clock("n2").Set(0)
	c.Restart("n2")
	c.AwaitSettled()
	c.Pass(10 * time.Second)

	var latest kv.Version
	for i := range futureKeys {
		reply := c.Do(t.Context(), "n2", &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, "k", i), Value: []byte("old")}})
		must(t, reply.Err)
		latest.Time = max(latest.Time, reply.Entry.Version.Time)
	}
	if ahead := time.Until(latest.Wall()); ahead < 50*time.Minute {
		t.Fatalf("the latest version is only %v ahead", ahead)
	}
}

// wantValues checks what GET returns for each of the keys.
func wantValues(t *testing.T, c *txnCluster, want string) {
	t.Helper()
	var wrong []string
	for i := range futureKeys {
		if got := c.do("n3", "GET", fmt.Sprint("k", i)); got != want {
			wrong = append(wrong, fmt.Sprint("k", i, "=", got))
		}
	}
	if len(wrong) > 0 {
		t.Errorf("%d keys are not %s, such as %s", len(wrong), want, wrong[0])
	}
}

func TestLargeFlushMissesNoFutureVersion(t *testing.T) {
	t.Parallel()
	withFutureVersions(t, func(t *testing.T, c *txnCluster, db *api.Client) {
		importRecords(t, db, 1500)
		reply := c.do("n1", "FLUSHDB")
		if reply == "OK" {
			wantValues(t, c, "nil")
			return
		}
		if !strings.Contains(reply, "set back") {
			t.Errorf("the error does not name the cause: %s", reply)
		}
		wantValues(t, c, "old")
	})
}

// Only a restart tells the databases apart, so this test has one aftermath.
func TestFutureVersionsDoNotBlockOtherFlushes(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		writeFutureKeys(t, c)
		replaceWriter(t, c)
		restartAll(c)
		c.AwaitSettled()
		fill(t, c.Cluster, 1, "other", 20)
		must(t, c.Node("n1").Flush(t.Context(), 1))
		wantKeys(t, c.Cluster, 1, 0)
		for _, db := range []int{0, node.AllDatabases} {
			if err := c.Node("n1").Flush(t.Context(), db); !errors.Is(err, peer.ErrClock) || !errors.Is(err, peer.ErrNotSent) {
				t.Errorf("flush of database %d: %v, want a refusal for the clock", db, err)
			}
		}

		for i := range futureKeys {
			c.expect("1", "n1", "DEL", fmt.Sprint("k", i))
		}
		c.Converge()
		restartAll(c)
		c.AwaitSettled()
		must(t, c.Node("n1").Flush(t.Context(), 0))
		c.Pass(10 * time.Second)
		setAll(t, c) // It must exceed the tombstones.
	})
}

func TestFlushCoversVersionsThatAreSlightlyAhead(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		writeFutureKeys(t, c)
		c.Kill("n2")
		restartAll(c)
		c.Pass(10 * time.Second)
		for _, name := range three {
			c.Clock(name).Set(time.Hour - 30*time.Second)
		}
		c.Await("the flush", func() error { return c.Node("n1").Flush(t.Context(), 0) })
		wantValues(t, c, "nil")
		setAll(t, c)
		c.Pass(time.Minute)
		wantValues(t, c, "new")
	})
}

func TestSmallFlushDeletesFutureVersions(t *testing.T) {
	t.Parallel()
	withFutureVersions(t, func(t *testing.T, c *txnCluster, _ *api.Client) {
		c.expect("OK", "n1", "FLUSHDB")
		wantValues(t, c, "nil")
	})
}

func TestRangeDeletionDeletesFutureVersions(t *testing.T) {
	t.Parallel()
	withFutureVersions(t, func(t *testing.T, c *txnCluster, db *api.Client) {
		_, err := db.DeleteRange(t.Context(), api.KeyRange{Prefix: "k"}, false)
		must(t, err)
		wantValues(t, c, "nil")
	})
}

func TestImportReplacesFutureVersions(t *testing.T) {
	t.Parallel()
	withFutureVersions(t, func(t *testing.T, c *txnCluster, db *api.Client) {
		var text strings.Builder
		for i := range futureKeys {
			fmt.Fprintf(&text, "k%d new\n", i)
		}
		totals, err := db.Import(t.Context(), api.Text, strings.NewReader(text.String()), nil)
		if err != nil || totals.Failed != 0 {
			t.Errorf("import: %+v, %v", totals, err)
		}
		wantValues(t, c, "new")
	})
}

func TestSetReplacesFutureVersions(t *testing.T) {
	t.Parallel()
	withFutureVersions(t, func(t *testing.T, c *txnCluster, _ *api.Client) {
		setAll(t, c)
	})
}

func setAll(t *testing.T, c *txnCluster) {
	t.Helper()
	for i := range futureKeys {
		c.expect("OK", "n1", "SET", fmt.Sprint("k", i), "new")
	}
	wantValues(t, c, "new")
}

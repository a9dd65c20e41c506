package nodetest

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	api "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
)

// heavyValue is so large that exportedKeys of them exceed the memory of a simulated node's snapshots.
const (
	exportedKeys = 48
	heavyValue   = 16 << 10
)

// stalledExport is an export whose client reads nothing until the test calls finish.
type stalledExport struct {
	c        *txnCluster
	p        *process
	req      node.ListRequest
	snapshot *txn.Snapshot
}

func (c *txnCluster) stallExport(through string, since int64) *stalledExport {
	c.t.Helper()
	x := &stalledExport{c: c, p: c.process(through), req: node.ListRequest{DB: node.AllDatabases, Limit: 20, Values: true, Since: since}}
	var err error
	x.snapshot, err = x.p.layer.Snapshot(c.t.Context(), &x.req, c.opts.Partitions)
	must(c.t, err)
	return x
}

// finish returns the live keys, and closes the export.
func (x *stalledExport) finish() (map[string]string, error) {
	ctx := x.c.t.Context()
	defer x.snapshot.Close(ctx)
	found := map[string]string{}
	previous := ""
	visit := func(e *node.Listed) error {
		at := fmt.Sprintf("%05d %s", kv.Partition(e.Key, x.c.opts.Partitions), e.Key)
		if at <= previous {
			return fmt.Errorf("%q follows %q", at, previous)
		}
		previous = at
		add := func(part []byte, _ bool) error {
			found[string(e.Key)] += string(part)
			return nil
		}
		switch {
		case e.Deleted:
			return nil
		case collection.TreeOf(&e.Entry) != 0:
			return x.snapshot.Parts(ctx, &e.Entry, add)
		}
		return add(e.Value, false)
	}
	list := x.p.Node.List
	if x.snapshot.Frozen() {
		list = x.snapshot.List
	}
	for {
		page, err := list(ctx, x.req)
		if err == nil {
			err = x.snapshot.Visit(ctx, &page, visit)
		}
		if err != nil || page.Complete {
			return found, err
		}
		x.req.Cursor = page.Cursor
	}
}

func (x *stalledExport) expect(want map[string]string) {
	x.c.t.Helper()
	if got, err := x.finish(); err != nil || !maps.Equal(got, want) {
		x.c.t.Errorf("the export has %d keys, want %d as of its start: %v, %.8q", len(got), len(want), err, got)
	}
}

func (x *stalledExport) expectLost(cause string) {
	x.c.t.Helper()
	if _, err := x.finish(); !errors.Is(err, txn.ErrSnapshotLost) || !strings.Contains(err.Error(), cause) {
		x.c.t.Errorf("got %v, want a lost snapshot with %q", err, cause)
	}
}

func (c *txnCluster) contents(through string) map[string]string {
	c.t.Helper()
	found, err := c.stallExport(through, 0).finish()
	must(c.t, err)
	return found
}

// msetRange sets the keys with the numbers in [from, to), four at a time.
func (c *txnCluster) msetRange(through string, from, to int, value string) {
	c.t.Helper()
	for ; from < to; from += 4 {
		args := []string{"MSET"}
		for i := range 4 {
			args = append(args, fmt.Sprint("k", from+i), value)
		}
		c.expect("OK", through, args...)
	}
}

func TestExportsOutlastHeavyWrites(t *testing.T) {
	t.Parallel()
	for _, diskless := range []string{"no node", "the executor", "the reader"} {
		txnRounds(t, diskless+" lacks a disk", Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			reader := others[0]
			if name := map[string]string{"the executor": executor, "the reader": reader}[diskless]; name != "" {
				c.process(name).spill.Capacity.Store(0)
			}
			c.msetRange(reader, 0, exportedKeys, strings.Repeat("a", heavyValue))
			want := c.contents(reader)
			full := c.stallExport(reader, 0)
			changes := c.stallExport(reader, time.Now().Add(-time.Minute).UnixMilli())
			for _, value := range []string{"b", "c"} {
				c.msetRange(others[1], 0, exportedKeys+8, value)
				c.expect("2", reader, "DEL", "k0", "k1")
				c.awaitNoClaims()
			}
			for _, name := range c.Live() {
				if used := c.process(name).pool.Stats().Used; used > 256<<10 {
					t.Errorf("%s holds %d bytes", name, used)
				}
			}
			full.expect(want)
			changes.expect(want)
		})
	}
}

func TestExportOutlastsRewrittenCollections(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		const fill = "for i = 1, 400 do redis.call('HSET', KEYS[1], i, string.rep(ARGV[1], 800)) end return 1"
		c.expect("1", "n1", "EVAL", fill, "2", "one", "other", "a")
		c.expect("1", "n1", "EVAL", fill, "2", "two", "other", "b")
		want := c.contents("n2")
		x := c.stallExport("n2", 0)
		c.expect("OK", "n1", "RENAME", "two", "three")
		for i, key := range []string{"one", "three", "one"} {
			c.expect("1", "n1", "EVAL", fill, "2", key, "other", fmt.Sprint(i))
		}
		x.expect(want)
	})
}

func TestExportOutlivesTheExecutor(t *testing.T) {
	t.Parallel()
	faults := map[string]func(c *txnCluster, executor string){"shutdown": func(c *txnCluster, executor string) { c.Stop(executor) }}
	for _, step := range []txn.Step{txn.StepValidate, txn.StepCommit, txn.StepReply} {
		faults[fmt.Sprint("crash at ", step)] = func(c *txnCluster, _ string) { c.trap.arm(step, 0, c.Kill) }
	}
	faults["pause"] = func(c *txnCluster, _ string) { c.trap.arm(txn.StepClaim, 0, c.Pause) }
	for name, fault := range faults {
		txnRounds(t, name, Options{}, func(_ *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			c.Network().TransitAll(Transit{Delay: time.Millisecond})
			c.msetRange(others[1], 0, 32, "a")
			want := c.contents(others[0])
			exports := []*stalledExport{c.stallExport(others[0], 0), c.stallExport(others[1], 0)}
			c.msetRange(others[1], 0, 8, "b")
			c.awaitNoClaims()
			fault(c, executor)
			c.msetRange(others[1], 6, 22, "c")

			if name == "pause" {
				c.Resume(executor)
			} else {
				c.Restart(executor)
			}
			c.AwaitSettled()
			c.Pass(15 * time.Second) // the executor moves back
			c.msetRange(others[1], 0, 40, "d")
			for _, x := range exports {
				x.expect(want)
			}
		})
	}
}

func TestWritersDoNotWaitForAHungExportingNode(t *testing.T) {
	t.Parallel()
	for name, crash := range map[string]bool{"it catches up": false, "the executor crashes first": true} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			c.msetRange(executor, 0, exportedKeys, strings.Repeat("a", heavyValue))
			want := c.contents(others[0])
			x := c.stallExport(others[0], 0)
			c.Pause(others[0])
			c.msetRange(executor, 0, 8, "b")
			c.Pass(4 * time.Second) // until no write waits for it as a replica
			began := time.Now()
			c.msetRange(executor, 0, exportedKeys, "c")
			if took := time.Since(began); took > 200*time.Millisecond {
				t.Errorf("the writes took %v", took)
			}
			if crash {
				c.Kill(executor)
				c.Resume(others[0])
				c.Pass(10 * time.Second)
				x.expectLost("executor has changed")
				return
			}
			c.Resume(others[0])
			c.AwaitSettled()
			c.Pass(5 * time.Second)
			c.Kill(executor)
			c.msetRange(others[1], 0, 8, "d")
			x.expect(want)
		})
	}
}

func TestExportFailsWithoutItsTemporaryFiles(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"too little free space", "running out of space", "damaged"} {
		txnRounds(t, cause, Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			disk := c.process(others[0]).spill
			if cause == "too little free space" {
				disk.Capacity.Store(0)
				c.process(executor).spill.Capacity.Store(0)
			}
			c.msetRange(executor, 0, exportedKeys, strings.Repeat("a", heavyValue))
			x := c.stallExport(others[0], 0)
			defer x.expectLost(cause)
			c.msetRange(executor, 0, exportedKeys, "b")
			if cause == "damaged" {
				disk.Damaged.Store(true)
				return
			}
			disk.Capacity.Store(0)
			c.Pass(time.Second)
			if disk.Used() != 0 {
				t.Errorf("the export keeps %d bytes of a full disk", disk.Used())
			}
		})
	}
}

// A listing asks the executor about each claimed key, which for a full page takes longer than a request may.
func TestExportOfManyClaimedKeysDoesNotTimeOut(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		keys := numberedKeys(1000)
		popped := c.block(executor, slices.Concat([]string{"BLPOP"}, keys, []string{"0"})...) // it keeps them claimed
		c.Network().TransitAll(Transit{Delay: 80 * time.Millisecond})
		transport := &http.Transport{DialContext: c.dialHTTP}
		defer transport.CloseIdleConnections()
		client, err := api.Options{HTTP: &http.Client{Transport: transport}}.New(others[0])
		must(t, err)
		var records strings.Builder
		if err := client.ExportTo(t.Context(), "", &records); err != nil || strings.Count(records.String(), "\n") != 2 {
			t.Errorf("exported %.200q: %v", records.String(), err)
		}
		c.Network().TransitAll(Transit{})
		c.expect("1", executor, "RPUSH", keys[0], "job")
		popped()
	})
}

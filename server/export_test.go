package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
)

func mustCommand(t *testing.T, s *Server, args ...string) string {
	t.Helper()
	reply, err := s.Client().Command(t.Context(), 0, args)
	if err != nil {
		t.Fatalf("%.60q: %v", args, err)
	}
	return string(reply)
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+strconv.Itoa(i))
	}
	return names
}

// steppedExport is an export that advances only when the test says so.
type steppedExport struct {
	*txn.Snapshot
	node  *node.Node
	req   node.ListRequest
	found map[string]string // a string's value, the JSON of a collection's parts, or "deleted"
	done  bool
}

func openExport(t *testing.T, s *Server, since int64) *steppedExport {
	t.Helper()
	x := &steppedExport{node: s.client.process.Node, found: map[string]string{}}
	x.req = node.ListRequest{DB: node.AllDatabases, Limit: 7, Values: true, Since: since}
	var err error
	if x.Snapshot, err = s.client.process.Service.Transactions.Snapshot(t.Context(), &x.req, x.node.Ring().Partitions()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { x.Close(t.Context()) })
	return x
}

func (x *steppedExport) step(ctx context.Context) error {
	page, err := x.node.List(ctx, x.req)
	if err != nil {
		return err
	}
	x.req.Cursor, x.done = page.Cursor, page.Complete
	return x.Visit(ctx, &page, func(e *node.Listed) error {
		key, typ := string(e.Key), collection.TypeOf(e.ContentType)
		add := func(part []byte, _ bool) error {
			doc, err := jsonvalue.AppendCollection(nil, typ, part)
			x.found[key] += string(doc)
			return err
		}
		switch _, seen := x.found[key]; {
		case seen:
			return fmt.Errorf("%s is exported twice", key)
		case e.Deleted:
			x.found[key] = "deleted"
		case collection.TreeOf(&e.Entry) != 0:
			return x.Parts(ctx, &e.Entry, add)
		case typ != collection.String:
			return add(e.Value, false)
		default:
			x.found[key] = string(e.Value)
		}
		return nil
	})
}

func (x *steppedExport) finish(ctx context.Context) (err error) {
	for !x.done && err == nil {
		err = x.step(ctx)
	}
	return err
}

func (x *steppedExport) want(t *testing.T, want map[string]string) {
	t.Helper()
	if err := x.finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, key := range slices.Concat(slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(x.found))) {
		if x.found[key] != want[key] {
			t.Fatalf("%s: got %.80q, want %.80q", key, x.found[key], want[key])
		}
	}
}

func exportNow(t *testing.T, s *Server) map[string]string {
	t.Helper()
	x := openExport(t, s, 0)
	defer x.Close(t.Context())
	if err := x.finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	return x.found
}

func TestSnapshotHidesLaterTransactions(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	for _, key := range numbered("account", 40) {
		mustCommand(t, s, "SET", key, "100")
	}
	for _, key := range []string{"trimmed", "renamed", "deleted", "expired", "shrunk"} {
		mustCommand(t, s, append([]string{"RPUSH", key}, numbered(key, 6000)...)...)
	}
	want := exportNow(t, s)
	full, changes := openExport(t, s, 0), openExport(t, s, time.Now().Add(-time.Minute).UnixMilli())
	if err := full.step(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, key := range numbered("account", 40) {
		mustCommand(t, s, "RENAME", key, "new-"+key)
	}
	for _, command := range []string{
		"LTRIM trimmed 4000 -1", "RPUSH trimmed " + strings.Join(numbered("later", 6000), " "), "RENAME renamed moved",
		"LSET moved 3000 changed", "EVAL redis.call('DEL',KEYS[1]) 1 deleted", "PEXPIRE expired 1", "LTRIM shrunk 0 1",
	} {
		mustCommand(t, s, strings.Fields(command)...)
	}
	if len(want) != 45 {
		t.Fatalf("got %d keys, want 45", len(want))
	}
	full.want(t, want)
	for _, key := range append(numbered("new-account", 40), "moved") {
		want[key] = "deleted"
	}
	changes.want(t, want)
}

func TestExportSpillsAboveTheSnapshotMemoryLimit(t *testing.T) {
	t.Parallel()
	const buffered = 16 << 20 // more than the sockets hold while the client does not read
	s := run(t, Config{Limits: Limits{Memory: 192 << 20}})
	value := strings.Repeat("v", 900<<10)
	keys := numbered("k", (int(s.first.memory.Requests)*5/4+buffered)/len(value))
	for _, key := range keys {
		mustCommand(t, s, "SET", key, value)
	}
	exported := 0
	err := httpClient(t, s.HTTPAddr()).Changes(t.Context(), time.Time{}, func(_ time.Time, records io.Reader) error {
		for _, key := range keys {
			mustTxn(t, s.Client(), client.TxnDelete(key))
		}
		lines := bufio.NewScanner(records)
		lines.Buffer(nil, 2*len(value))
		for lines.Scan() {
			exported += strings.Count(lines.Text(), value)
		}
		return lines.Err()
	})
	if err != nil || exported != len(keys) {
		t.Errorf("exported %d of %d values: %v", exported, len(keys), err)
	}
}

// runWithExecutor starts three nodes. It returns one that is not the executor, and stops the one that is.
func runWithExecutor(t *testing.T) (other *Server, stopExecutor func()) {
	t.Helper()
	var nodes []*Server
	var stops []func()
	for _, name := range numbered("n", 3) {
		cfg := Config{Name: name, Store: Store{Discard: true}}
		if len(nodes) > 0 {
			cfg.Cluster.Join = []string{nodes[0].GossipAddr()}
		}
		s, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { s.Run(ctx) })
		nodes, stops = append(nodes, s), append(stops, func() { cancel(); running.Wait() })
		t.Cleanup(stops[len(stops)-1])
		if err := s.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	mustCommand(t, nodes[0], append([]string{"RPUSH", "list"}, numbered("item", 3000)...)...)
	at := slices.IndexFunc(nodes, func(s *Server) bool { return s.client.process.Service.Transactions.Stats().Executor })
	return nodes[(at+1)%3], stops[at]
}

func TestSnapshotSurvivesTakeoverUnlessPagesHaveChanged(t *testing.T) {
	t.Parallel()
	s, stopExecutor := runWithExecutor(t)
	outdated := openExport(t, s, 0)
	mustCommand(t, s, "LMOVE", "list", "other", "LEFT", "LEFT")
	want := exportNow(t, s)
	quiet := openExport(t, s, 0)
	stopExecutor()
	quiet.want(t, want)
	if err := outdated.finish(t.Context()); !errors.Is(err, txn.ErrSnapshotLost) {
		t.Errorf("got %v, want a lost snapshot", err)
	}
}

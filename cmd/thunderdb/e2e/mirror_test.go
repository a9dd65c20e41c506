package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

const (
	mirrorPrefix = "m/"
	largeList    = mirrorPrefix + "large"
)

// mirror is a copy of the keys under mirrorPrefix that only a watch updates.
type mirror struct {
	mu       sync.Mutex        // guards records
	records  map[string]string // see contents
	versions map[string]string
}

// contents returns a record without its version, which a repair can change without an event.
func contents(r client.Record) string {
	r.Version = ""
	text, _ := json.Marshal(r) // it was decoded from JSON
	return string(text)
}

func connect(t *testing.T, nodes ...*node) *client.Client {
	t.Helper()
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.url(""))
	}
	c, err := client.New(addrs...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func startMirror(t *testing.T, nodes ...*node) *mirror {
	m, c := &mirror{records: map[string]string{}, versions: map[string]string{}}, connect(t, nodes...)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		ctx := t.Context()
		for e, err := range c.Watch(ctx, client.WatchOptions{Prefix: mirrorPrefix, Initial: true}) {
			if err != nil && ctx.Err() == nil {
				t.Errorf("the watch has ended: %v", err)
			}
			for e.Type != "" && e.Elements == nil && ctx.Err() == nil { // the client backs off
				e.Elements, _ = c.Command(ctx, 0, []string{"LRANGE", e.RawKey(), "0", "-1"})
			}
			m.apply(t, &e)
		}
	})
	return m
}

func (m *mirror) apply(t *testing.T, e *client.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := e.RawKey()
	if e.Version != "" {
		if e.Version < m.versions[key] {
			t.Errorf("%s went back from %s to %s", key, m.versions[key], e.Version)
		}
		m.versions[key] = e.Version
	}
	switch e.Kind {
	case client.EventResync:
		clear(m.records)
	case client.EventPut:
		m.records[key] = contents(e.Record)
	case client.EventDelete:
		delete(m.records, key)
	}
}

// equals compares the mirror with an export, once the short TTLs have run out.
func (m *mirror) equals(ctx context.Context, c *client.Client) error {
	want := map[string]string{}
	for r, err := range c.Export(ctx, mirrorPrefix) {
		if err != nil {
			return err
		}
		if r.Expires != nil && time.Until(*r.Expires) < time.Minute {
			return fmt.Errorf("%s has yet to expire", r.RawKey())
		}
		want[r.RawKey()] = contents(r)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, record := range want {
		if m.records[key] != record {
			return fmt.Errorf("the mirror has %.300s, and the export %.300s", m.records[key], record)
		}
	}
	if !maps.Equal(m.records, want) || want[largeList] == "" {
		return fmt.Errorf("the mirror has %d keys, and the export %d", len(m.records), len(want))
	}
	return nil
}

// writeAny makes one random change under mirrorPrefix.
func writeAny(ctx context.Context, c *client.Client, dice *rand.Rand, keys int) (err error) {
	key := func(kind string) string { return fmt.Sprint(mirrorPrefix, kind, dice.IntN(keys)) }
	value := fmt.Sprint(dice.Int())
	commands := [][]string{
		{"SET", key("s"), value},
		{"SET", key("s"), value, "PX", fmt.Sprint(1 + dice.IntN(1000))},
		{"SET", key("s"), value, "EX", "7200"},
		{"DEL", key("s"), key("h")},
		{"HSET", key("h"), value[:1], value},
		{"PEXPIRE", key("h"), fmt.Sprint(1 + dice.IntN(1000))},
		{"ZADD", key("z"), value[:3], value[:1]},
		{"RPUSH", key("l"), value},
		{"LMOVE", key("l"), key("l"), "LEFT", "RIGHT"},
		{"LSET", largeList, fmt.Sprint(dice.IntN(50)), strings.Repeat(value, 20)},
	}
	switch n := dice.IntN(len(commands) + 3); n - len(commands) {
	case 0:
		_, err = c.Put(ctx, key("s"), []byte("\xff"+value))
	case 1, 2:
		_, err = c.Txn(ctx, client.Txn{Then: []client.TxnOp{client.TxnPut(key("s"), []byte(value)), client.TxnDelete(key("s"))}})
	default:
		_, err = c.Command(ctx, 0, commands[n])
	}
	return err
}

// mirrorCluster is three nodes and one that can join, with mirrors.
type mirrorCluster struct {
	*lan
	members []*node
	dice    *rand.Rand
	keys    int // of each kind
	mirrors []*mirror
}

func startMirrorCluster(t *testing.T, keys int) *mirrorCluster {
	c := &mirrorCluster{lan: newLAN(t, 4), dice: seeded(t), keys: keys}
	c.members = c.nodes[:3]
	for _, n := range c.members {
		n.start()
	}
	awaitMembers(t, c.members, 3)
	push := []string{"RPUSH", largeList}
	for range 50 {
		push = append(push, strings.Repeat("x", 400))
	}
	if _, err := connect(t, c.members...).Command(t.Context(), 0, push); err != nil {
		t.Fatal(err)
	}
	c.mirrors = []*mirror{startMirror(t, c.members...)} // it moves on after a fault, and the others wait
	for _, n := range c.members {
		c.mirrors = append(c.mirrors, startMirror(t, n))
	}
	return c
}

// survive writes through all members before, during and after a fault, and then checks the mirrors.
func (c *mirrorCluster) survive(inject, repair func()) {
	c.t.Helper()
	ctx, stop := context.WithCancel(c.t.Context())
	var writers sync.WaitGroup
	defer func() { stop(); writers.Wait() }()
	var written atomic.Int64
	for _, n := range c.members {
		to, dice := connect(c.t, n), rand.New(rand.NewPCG(c.dice.Uint64(), 0))
		writers.Go(func() {
			for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
				if writeAny(ctx, to, dice, c.keys) == nil { // the mirrors must match whatever became of the others
					written.Add(1)
				}
			}
		})
	}
	for _, step := range []func(){inject, repair, stop} {
		want := written.Load() + int64(5*c.keys)
		await(c.t, 2*time.Minute, func() error {
			if written.Load() < want {
				return fmt.Errorf("%d of %d writes", written.Load(), want)
			}
			return nil
		})
		step()
	}
	writers.Wait()
	awaitMembers(c.t, c.members, len(c.members))
	exporter := connect(c.t, c.members...)
	for _, m := range c.mirrors {
		await(c.t, time.Minute, func() error { return m.equals(c.t.Context(), exporter) })
	}
}

// executor returns the node that executes transactions, or the first while there is none.
func (c *mirrorCluster) executor() *node {
	return c.members[max(0, slices.IndexFunc(c.members, isExecutor))]
}

func (c *mirrorCluster) surviveKill(n *node) { c.survive(n.kill, n.start) }

func (c *mirrorCluster) surviveJoin() {
	c.survive(c.nodes[3].start, func() { c.members = c.nodes; awaitMembers(c.t, c.members, 4) })
}

func TestWatchMirrorEqualsExport(t *testing.T) {
	t.Parallel()
	c := startMirrorCluster(t, 10)
	c.surviveKill(c.executor())
	victim := c.dice.IntN(3)
	c.survive(func() { c.cut(victim) }, func() { c.join(victim) })
	c.surviveJoin()
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/added"
	"github.com/thunderdb/thunderdb/internal/demo/launch"
)

// addedCluster is a seed, and a directory for the nodes that are added to it.
type addedCluster struct {
	t     *testing.T
	addr  string // of the seed
	dir   string
	flags []string
}

func newAddedCluster(t *testing.T) *addedCluster {
	seed := start(t, "demo", "--nodes", "3", "--http", "127.0.0.1:0")
	found := seed.await(seed.stdout, `(?s)http://(\S+)\n.*--join (\S+)`)
	return &addedCluster{t: t, addr: found[0], dir: t.TempDir(), flags: []string{
		"--http=127.0.0.1:0", "--gossip=127.0.0.1:0", "--peer=127.0.0.1:0", "--join=" + found[1],
	}}
}

func (c *addedCluster) add(name string, flags ...string) *program {
	c.t.Helper()
	p := start(c.t, slices.Concat([]string{"serve-added", "--name", name, c.dir, "--"}, c.flags, flags)...)
	p.await(p.stderr, `ready: `)
	return p
}

func (c *addedCluster) resume() *program {
	return start(c.t, append([]string{"resume-added", "--addr", c.addr, c.dir, "--"}, c.flags...)...)
}

// awaitMember waits until the seed reports a status for a node, with no rebalance in progress.
func (c *addedCluster) awaitMember(name, status string) (member *client.Member) {
	c.t.Helper()
	seed := connect(c.t, c.addr)
	err := launch.Await(c.t.Context(), 50*time.Millisecond, 2*time.Minute, func() error {
		state, err := seed.Cluster(c.t.Context())
		if err != nil {
			return err
		}
		if member = state.Member(name); member == nil || member.Status != status || state.Change != nil {
			return errors.New(name + " is not " + status)
		}
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return member
}

func TestAddedNodeIsResumedUntilItLeaves(t *testing.T) {
	t.Parallel()
	c := newAddedCluster(t)
	n4 := c.add("n4", "--weight=2", "--zone=b")
	c.awaitMember("n4", "alive")
	early := c.resume()
	early.await(early.stderr, `^n4 \| not running here: .* is in use`)
	if code := n4.stop(); code != exitDone {
		t.Fatalf("the added node exited with %d", code)
	}
	c.awaitMember("n4", "down")

	resumed := c.resume()
	resumed.await(resumed.stderr, `^n4 \| .*ready: `)
	member := c.awaitMember("n4", "alive")
	state, err := connect(t, member.HTTP).Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(fmt.Sprint(state.Problems), "--weight") { // the ring itself changes only later
		t.Errorf("n4 is resumed with another weight or zone: %+v", state.Problems)
	}
	if code := run(t.Context(), []string{"leave", "--addr", member.HTTP}, nil, io.Discard, t.Output()); code != exitDone {
		t.Fatalf("leave exited with %d", code)
	}
	err = launch.Await(t.Context(), 50*time.Millisecond, time.Minute, func() error {
		if _, err := os.Stat(filepath.Join(c.dir, "n4")); !errors.Is(err, fs.ErrNotExist) {
			return errors.New("the store of the node that has left still exists")
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	if code := resumed.stop(); code != exitDone {
		t.Errorf("resume-added exited with %d", code)
	}
}

func TestResumeAsksEverySeedAboutMembership(t *testing.T) {
	t.Parallel()
	with := client.Cluster{Name: "c", State: client.StateDown, Members: []client.Member{{Name: "n4", Status: "down", Partitions: 9}}}
	without := client.Cluster{Name: "c", State: client.StateOK}
	outdated := client.Cluster{Name: "c", State: client.StateDown}
	rebalancing := client.Cluster{Name: "c", State: client.StateOK, Change: &client.Change{To: 3}}
	blocked := client.Cluster{Name: "c", State: client.StateDown, Change: &client.Change{To: 3}}
	awaited := client.Cluster{Name: "c", State: client.StateDown, Change: &client.Change{To: 3, WaitingFor: []string{"n4"}}}
	ringWith := client.Ring{Version: 2, Members: []client.RingMember{{Name: "n4"}}}
	for name, test := range map[string]struct {
		seeds []client.Cluster
		read  client.Ring
		want  error
	}{
		"member":                     {seeds: []client.Cluster{with}},
		"removed":                    {seeds: []client.Cluster{without}, want: added.ErrNotMember},
		"only one seed knows it":     {seeds: []client.Cluster{without, outdated, with}},
		"it is draining":             {seeds: []client.Cluster{blocked}, read: ringWith},
		"a rebalance waits for it":   {seeds: []client.Cluster{awaited}, read: client.Ring{Version: 3}},
		"removed before a rebalance": {seeds: []client.Cluster{rebalancing}, read: client.Ring{Version: 2}, want: added.ErrNotMember},
		"a rebalance is finishing":   {seeds: []client.Cluster{rebalancing}, read: client.Ring{Version: 3}, want: context.DeadlineExceeded},
		"the ring is unknown":        {seeds: []client.Cluster{rebalancing}, want: context.DeadlineExceeded},
		"no seed has a majority":     {seeds: []client.Cluster{outdated}, want: context.DeadlineExceeded},
		"the seed has not joined":    {seeds: []client.Cluster{{State: client.StateOK}}, want: context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var seeds []*client.Client
			for _, state := range test.seeds {
				seed := newClusterNode(t, state)
				seed.ring = test.read
				seeds = append(seeds, connect(t, seed.addr()))
			}
			timeout := time.Minute
			if errors.Is(test.want, context.DeadlineExceeded) {
				timeout = 2 * resumePoll
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			if _, err := awaitMembership(ctx, "n4", seeds, &nodeLog{mu: new(sync.Mutex), out: t.Output()}); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		})
	}
}

func TestAddedNodeRejectsANameOutsideItsDirectory(t *testing.T) {
	t.Parallel()
	for _, name := range []string{".", "..", "a/b"} {
		p := start(t, "serve-added", "--name", name, filepath.Join(t.TempDir(), "stores"), "--", "--http=127.0.0.1:0", "--gossip=127.0.0.1:0", "--peer=127.0.0.1:0")
		p.await(p.stderr, `--name .* valid for a directory`)
	}
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

// clusterNode is a node that answers what it is asked of the cluster with its
// states, one after the other and the last for ever, unless it ends.
type clusterNode struct {
	states []client.Cluster
	ring   client.Ring
	ends   bool // with the last state; if it has only one, as soon as it is told to leave
	asked  atomic.Int64
	told   atomic.Bool  // to leave
	busy   atomic.Int64 // how often it refuses to leave
	srv    *httptest.Server

	patience time.Duration // of the command
}

func newClusterNode(t *testing.T, states ...client.Cluster) *clusterNode {
	n := &clusterNode{states: states, patience: time.Minute}
	n.srv = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ThunderDB-Node", "n1")
		switch {
		case r.URL.Path == "/v1/cluster":
			asked := int(n.asked.Add(1))
			if n.ends && (asked > len(n.states) || len(n.states) == 1 && n.told.Load()) {
				panic(http.ErrAbortHandler)
			}
			at := min(asked, len(n.states)) - 1
			if at < 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			_ = json.NewEncoder(w).Encode(n.states[at])
		case r.URL.Path == "/v1/ring" && n.ring.Version > 0:
			_ = json.NewEncoder(w).Encode(n.ring)
		case r.Method == http.MethodGet:
			w.WriteHeader(http.StatusServiceUnavailable)
		case n.busy.Add(-1) >= 0:
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusConflict)
			_ = json.NewEncoder(w).Encode(client.Problem{Type: "x", Code: "busy", Title: client.ErrBusy.Error(), Detail: "n3 is leaving"})
		default:
			n.told.Store(true)
			w.WriteHeader(http.StatusAccepted)
		}
	}))
	t.Cleanup(n.srv.Close)
	return n
}

// addr returns the node's host:port.
func (n *clusterNode) addr() string { return strings.TrimPrefix(n.srv.URL, "http://") }

// depart has the node leave as the command does.
func (n *clusterNode) depart(ctx context.Context, t *testing.T) (string, error) {
	t.Helper()
	opts := client.Options{Tries: 1}
	db, err := opts.New(n.srv.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var out bytes.Buffer
	d := &departure{db: db, opts: opts, out: &out, every: time.Millisecond, patience: n.patience}
	err = d.run(ctx)
	return out.String(), err
}

func state(change *client.Change, members ...client.Member) client.Cluster {
	return client.Cluster{Change: change, Members: members}
}

// The command waits until the node has handed over and ended, and the others do not
// list it any more, and says how far it is, each thing once.
func TestLeaveWaits(t *testing.T) {
	t.Parallel()
	n1 := client.Member{Name: "n1", Status: "alive", Partitions: 9}
	leaving := client.Member{Name: "n1", Status: "leaving"}
	n2 := client.Member{Name: "n2", Status: "alive", Partitions: 9}
	other := newClusterNode(t, state(nil, leaving, n2), state(nil, n2))
	n2.HTTP = other.addr()
	change := &client.Change{To: 3, WaitingFor: []string{"n2"}, BytesToMove: 2048, BytesMoved: 1024}
	n := newClusterNode(t, state(nil, n1, n2), state(change, leaving, n2), state(change, leaving, n2), state(nil, leaving, n2))
	n.busy.Store(2)
	n.ends = true
	said, err := n.depart(t.Context(), t)
	want := "waiting for another rebalance to finish: n3 is leaving\n" +
		"rebalancing to ring version 3: 1.0 KiB of 2.0 KiB moved, waiting for n2\nn1 has left\n"
	if err != nil || said != want {
		t.Errorf("said %q, %v, want %q", said, err, want)
	}
	if asked := other.asked.Load(); asked != 2 {
		t.Errorf("asked another node %d times", asked)
	}
}

// A node that has handed over has left, whatever keeps the command from seeing it
// gone.
func TestLeaveIsNotSeen(t *testing.T) {
	t.Parallel()
	n1 := client.Member{Name: "n1", Status: "alive", Partitions: 9}
	leaving := client.Member{Name: "n1", Status: "leaving"}
	for name, n := range map[string]*clusterNode{
		"it was started again": newClusterNode(t, state(nil, n1), state(nil, leaving), state(nil, n1)),
		"it does not end":      newClusterNode(t, state(nil, n1), state(nil, leaving)),
		"nobody else is known": newClusterNode(t, state(nil, n1), state(nil, leaving)),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			switch name {
			case "it does not end":
				n.patience = 50 * time.Millisecond
			case "nobody else is known":
				n.ends = true
			}
			if said, err := n.depart(t.Context(), t); err != nil || said != "n1 has left\n" {
				t.Errorf("said %q, %v", said, err)
			}
		})
	}
}

// When the node's process has ended, another member knows whether the node has
// left or only stopped.
func TestLeaveAsksTheOthers(t *testing.T) {
	t.Parallel()
	n2 := client.Member{Name: "n2", Status: "alive", Partitions: 9}
	for name, test := range map[string]struct {
		seen client.Cluster // by the other member
		want string         // in the error, "" for none
	}{
		"left":                  {state(nil, n2), ""},
		"still a member":        {state(nil, n2, client.Member{Name: "n1", Status: "down", Partitions: 9}), "is not responding"},
		"died while it left":    {state(&client.Change{To: 3}, n2), "is not responding"},
		"left, not yet unheard": {state(nil, n2, client.Member{Name: "n1", Status: "down"}), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			other := newClusterNode(t, test.seen)
			n2 := n2
			n2.HTTP = other.addr()
			n := newClusterNode(t, state(nil, client.Member{Name: "n1", Status: "alive", Partitions: 9}, n2))
			n.ends, n.patience = true, 50*time.Millisecond
			said, err := n.depart(t.Context(), t)
			if test.want == "" && (err != nil || said != "n1 has left\n") ||
				test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Errorf("said %q, %v", said, err)
			}
		})
	}
}

// Whoever interrupts the command is told that the node goes on.
func TestLeaveInterrupted(t *testing.T) {
	t.Parallel()
	n := newClusterNode(t, state(nil, client.Member{Name: "n1", Status: "alive", Partitions: 9}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		for n.asked.Load() < 3 { // it has been leaving for a while
			time.Sleep(time.Millisecond)
		}
		cancel()
	}()
	if said, err := n.depart(ctx, t); !errors.Is(err, context.Canceled) || !strings.HasSuffix(said, "n1 continues to drain in the background\n") {
		t.Errorf("said %q, %v", said, err)
	}
}

func TestLeaveEndsAtOnceWhenItIsCancelled(t *testing.T) {
	t.Parallel()
	d := &departure{node: "n1", patience: time.Hour}
	for step, status := range []string{"alive", "leaving", "alive"} {
		state := &client.Cluster{Members: []client.Member{{Name: "n1", Status: status, Held: 1}}}
		if got := d.hasGivenUp(state); got != (step == 2) {
			t.Errorf("step %d, in which the node is %s: hasGivenUp = %t", step, status, got)
		}
	}
}

// A node with little data exits before the command sees it outside the ring. On a busy machine, its last
// report may also be wrong about the members that can confirm the removal.
func TestLeaveAsksMembersThatTheNodeDidNotSeeAlive(t *testing.T) {
	t.Parallel()
	for _, status := range []string{"suspect", "down", "joining", "leaving"} {
		other := newClusterNode(t, state(nil, client.Member{Name: "n2", Status: "alive", Partitions: 9}))
		n := newClusterNode(t, state(nil,
			client.Member{Name: "n1", Status: "alive", Partitions: 9},
			client.Member{Name: "n2", Status: status, Partitions: 9, HTTP: other.addr()}))
		n.ends = true
		n.patience = 0
		if said, err := n.depart(t.Context(), t); err != nil || said != "n1 has left\n" {
			t.Errorf("n2 was %s: said %q, %v", status, said, err)
		}
	}
}

// A node without a ring, or of another cluster, does not list the leaving node either.
func TestLeaveBelievesOnlyItsOwnCluster(t *testing.T) {
	t.Parallel()
	for name, seen := range map[string]client.Cluster{
		"no ring":         {},
		"another cluster": {Name: "theirs", RingVersion: 9},
		"an older ring":   {Name: "ours", RingVersion: 2},
	} {
		other := newClusterNode(t, seen)
		n := newClusterNode(t, client.Cluster{Name: "ours", RingVersion: 3, Members: []client.Member{
			{Name: "n1", Status: "alive", Partitions: 9},
			{Name: "n2", Status: "alive", Partitions: 9, HTTP: other.addr()},
		}})
		n.ends = true
		n.patience = 0
		if said, err := n.depart(t.Context(), t); err == nil || !strings.Contains(err.Error(), "is not responding") {
			t.Errorf("%s: said %q, %v", name, said, err)
		}
	}
}

func TestLeaveTellsALaterRebalanceFromItsOwn(t *testing.T) {
	t.Parallel()
	before := client.Ring{Version: 2, Members: []client.RingMember{{Name: "n1"}, {Name: "n2"}}}
	after := client.Ring{Version: 3, Members: []client.RingMember{{Name: "n2"}}}
	for name, test := range map[string]struct {
		read   client.Ring
		change client.Change
		left   bool
	}{
		"a join follows":        {after, client.Change{To: 4}, true},
		"it died while copying": {before, client.Change{To: 3}, false},
		"it was then forgotten": {before, client.Change{To: 4}, false},
		"it is still awaited":   {after, client.Change{To: 4, WaitingFor: []string{"n1"}}, false},
	} {
		n2 := client.Member{Name: "n2", Status: "alive", Partitions: 9}
		other := newClusterNode(t, state(&test.change, n2))
		other.ring = test.read
		n2.HTTP = other.addr()
		n := newClusterNode(t, state(nil, client.Member{Name: "n1", Status: "alive", Partitions: 9}, n2))
		n.ends = true
		n.patience = 0
		if said, err := n.depart(t.Context(), t); (err == nil) != test.left {
			t.Errorf("%s: said %q, %v", name, said, err)
		}
	}
}

func TestLeavePrintsTimeLeft(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	d := departure{out: &out}
	for i, moved := range []int64{0, 100, 100} {
		d.sayProgress(time.Unix(int64(10*i), 0), &client.Change{To: 3, BytesToMove: 400, BytesMoved: moved})
	}
	want := "rebalancing to ring version 3: 0 B of 400 B moved\n" +
		"rebalancing to ring version 3: 100 B of 400 B moved (about 30 seconds left)\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

func TestLeaveDoesNotMistakeARestartForSuccess(t *testing.T) {
	t.Parallel()
	member := state(nil, client.Member{Name: "n1", Status: "alive", Partitions: 9})
	opening := client.Cluster{Problems: []client.Fault{{Kind: problemkind.StoreOpening}}}
	n := newClusterNode(t, member, opening)
	n.patience = time.Millisecond
	if said, err := n.depart(t.Context(), t); err == nil || !strings.Contains(err.Error(), "may not have finished draining") {
		t.Errorf("said %q, %v", said, err)
	}
}

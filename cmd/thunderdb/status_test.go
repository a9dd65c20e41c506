package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// The first word says whether one may go on sleeping; what to type comes next, and what
// asks for nothing last.
func TestStatusInWords(t *testing.T) {
	t.Parallel()
	at := time.Date(2033, 5, 18, 3, 33, 20, 0, time.UTC)
	for want, state := range map[string]*client.Cluster{
		`OK: all keys are available and fully replicated.

NAME  STATUS  HTTP  PARTITIONS  KEYS   BYTES    WEIGHT  ZONE  VERSION             STORE
n1    alive   h:1   9           1,234  1.5 KiB  1       z     6088f8d1234a+dirty  disk

cluster c1, ring version 17, replicas last verified in sync 2 min ago
`: {
			State: "ok", Name: "c1", RingVersion: 17, Settled: true, LastRepair: &at,
			Members: []client.Member{{Name: "n1", Status: "alive", HTTP: "h:1", Partitions: 3, Held: 9, Keys: 1234, Bytes: 1536, Weight: 1, Zone: "z", Store: "disk", Version: "v0.1.1-0.20261221040857-6088f8d1234a+dirty"}},
		},
		`DEGRADED: n2 is down.
Start it.
Also: n1 is missing some of its data: store full. Give it room.
Also: n3 is joining and receiving data (50%).

NAME  STATUS   HTTP  PARTITIONS  KEYS  BYTES  WEIGHT  ZONE  VERSION  STORE
n1    leaving  h:1   0           0     0 B    1       -     -        memory
n2    down     h:2   0           -     -      1       -     -        unknown

cluster c1, ring version 17
transaction executor: n2, which is down; another node takes over automatically
rebalancing to ring version 18: 1.0 KiB of 2.0 KiB moved, waiting for n2, n3
n3 is blocked: store full
ignoring nodes of other clusters: c2
`: {
			State: "degraded", Name: "c1", RingVersion: 17, Foreign: []string{"c2"}, Executor: "n2", ExecutorState: client.ExecutorDown,
			Problems: []client.Fault{
				{State: "degraded", Node: "n2", What: "n2 is down", Do: "Start it."},
				{State: "degraded", Node: "n1", What: "n1 is missing some of its data: store full", Do: "Give it room."},
				{State: "ok", What: "n3 is joining and receiving data (50%)"},
			},
			Change: &client.Change{To: 18, WaitingFor: []string{"n2", "n3"}, Reasons: map[string]string{"n3": "store full"}, BytesToMove: 2048, BytesMoved: 1024},
			Members: []client.Member{
				{Name: "n1", Status: "leaving", HTTP: "h:1", Weight: 1, Store: "memory"},
				{Name: "n2", Status: "down", HTTP: "h:2", Weight: 1, Silent: true},
			},
		},
		"OK: all keys are available and fully replicated.\nWarning: backups fail. Fix them.\n\n": {
			State: "ok", Problems: []client.Fault{{State: "ok", Warning: "backup", What: "backups fail", Do: "Fix them."}},
		},
		"DOWN: n1 has been waiting for a cluster for 3 seconds.\nNo action needed: this resolves automatically.\n\n": {
			State: "down", Problems: []client.Fault{{State: "down", What: "n1 has been waiting for a cluster for 3 seconds", Transient: true}},
		},
	} {
		var out bytes.Buffer
		if err := writeStatus(&out, state, at.Add(2*time.Minute)); err != nil || out.String() != want {
			t.Errorf("%v\n%swant\n%s", err, &out, want)
		}
	}
}

func TestStatusShowsTheLastScrubOfDiskStores(t *testing.T) {
	t.Parallel()
	now := time.Date(2033, 5, 18, 3, 33, 20, 0, time.UTC)
	state := &client.Cluster{Members: []client.Member{
		{Name: "n1", Scrubs: true, LastScrub: now.Add(-3 * time.Hour)},
		{Name: "n2"},
		{Name: "n3", Scrubs: true},
	}}
	if got, want := details(state, now), "last scrub: 3 h ago on n1, none since startup on n3\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Who waits for a cluster to be well looks twice, for the first look may be older than
// what was just done to a node.
func TestAwaitWell(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		well := &statusReport{state: client.Cluster{State: "ok", Settled: true}}
		moving := &statusReport{state: client.Cluster{State: "ok"}}
		down := &statusReport{state: client.Cluster{State: "down", Problems: []client.Fault{{What: "n2 is down"}}}}
		looks := []*statusReport{well, nil, down, down, moving, well, well}
		var out bytes.Buffer
		next := func(context.Context) (*statusReport, error) {
			seen := looks[0]
			looks = looks[1:]
			if seen == nil {
				return nil, errNoAnswer
			}
			return seen, nil
		}
		seen, err := awaitHealthy(t.Context(), time.Hour, &out, next)
		if want := "waiting: no node answers\nwaiting: n2 is down\nwaiting: a rebalance is in progress\n"; err != nil || seen != well || len(looks) > 0 || out.String() != want {
			t.Errorf("%v, with %d looks left\n%swant\n%s", err, len(looks), &out, want)
		}
		seen, err = awaitHealthy(t.Context(), time.Minute, io.Discard, func(context.Context) (*statusReport, error) { return down, nil })
		if seen != down || err != nil {
			t.Errorf("after a minute: %+v, %v", seen, err)
		}
	})
}

// What lasts is not said each second, but again after a while, with what to do about it.
func TestWaitsForLong(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	var said reasons
	for look := range 20 {
		said.print(&out, client.Fault{Node: "n3", What: fmt.Sprintf("n3 has been down for %d seconds", 2*look+1), Do: "Start it."})
	}
	said.print(&out, client.Fault{Node: "n4", What: "n4 has been down for 1 second", Do: "Start it."})
	want := "waiting: n3 has been down for 1 seconds\nwaiting: n3 has been down for 31 seconds. Start it.\nwaiting: n4 has been down for 1 second\n"
	if out.String() != want {
		t.Errorf("said\n%swant\n%s", &out, want)
	}
}

// A script that has waited for long enough learns by the exit code that it was in vain.
func TestStatusExits(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		state           string
		settled, waited bool
		want            int
	}{
		{"ok", true, true, exitDone},
		{"ok", false, false, exitDone},
		{"ok", false, true, exitDegraded},
		{"degraded", false, true, exitDegraded},
		{"down", false, false, exitDown},
	} {
		l := statusReport{state: client.Cluster{State: c.state, Settled: c.settled}}
		if got := l.exit(c.waited); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestStatusShowsUnknownCountsAsDashes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		member client.Member
		want   string
	}{
		{client.Member{Store: "custom"}, "-, -"},
		{client.Member{Store: "memcached"}, "-, -"},
		{client.Member{Store: "disk", Trouble: "no answer"}, "-, -"},
		{client.Member{Store: "disk"}, "0, 0 B"},
		{client.Member{Store: "custom", StoreBytes: 4096}, "0, 0 B"},
		{client.Member{Store: "custom", Keys: 2, Bytes: 9}, "2, 9 B"},
	} {
		row := memberRows([]client.Member{c.member}, false)[1]
		if got := row[4] + ", " + row[5]; got != c.want {
			t.Errorf("%+v: got %q, want %q", c.member, got, c.want)
		}
	}
}

func TestStatusRefusesAResponseWithoutAState(t *testing.T) {
	t.Parallel()
	addr := topNode(t, "/v1/cluster", struct{}{})
	var out, errs bytes.Buffer
	code := run(t.Context(), []string{"status", "--addr", addr}, nil, &out, &errs)
	if code != exitFailed || out.Len() > 0 || !strings.Contains(errs.String(), "has no state") {
		t.Errorf("got %q, %q and exit code %d", &out, &errs, code)
	}
}

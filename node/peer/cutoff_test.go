package peer

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowPeer returns a client of a node that takes 2 s for the key "slow", on any lane.
func slowPeer(t *testing.T, cfg ClientConfig, cutOff *atomic.Bool) *Client {
	t.Helper()
	p := newPipes()
	t.Cleanup(serveOn(t, p, ServerConfig{CutOff: cutOff.Load}, &fakeNode{serve: func(_ context.Context, call *Call) {
		if string(call.Ops[0].Key) == "slow" {
			time.Sleep(2 * time.Second)
		}
	}}, nil))
	cfg.Self, cfg.Dial = named("client"), p.dial
	return dialled(t, cfg, "server:1")
}

func TestForwardedCallsToACutOffPeerAreAbandoned(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		lane                  Lane
		callerCutOff, briefly bool
		want                  error
	}{
		"a forwarded write is abandoned":    {lane: Writes, want: ErrUnavailable},
		"a transaction is abandoned":        {lane: Transactions, want: ErrUnavailable},
		"it still serves as a replica":      {lane: ReplicaWrites},
		"it still takes messages":           {lane: Messages},
		"a caller that is cut off persists": {lane: Writes, callerCutOff: true},
		"one report is not enough":          {lane: Writes, briefly: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var caller, server atomic.Bool
				caller.Store(test.callerCutOff)
				server.Store(true)
				c := slowPeer(t, ClientConfig{cutOff: &caller}, &server)
				if err := c.Do(t.Context(), callOf(Reads, get("k"))); err != nil || c.CutOff() == test.callerCutOff {
					t.Errorf("the first Do = %v, and CutOff = %v; want nil, %v", err, c.CutOff(), !test.callerCutOff)
				}
				server.Store(!test.briefly)
				if err := c.DoWhileResponsive(t.Context(), callOf(test.lane, get("slow"))); !errors.Is(err, test.want) || errors.Is(err, ErrNotSent) {
					t.Errorf("got %v, want %v", err, test.want)
				}
				if err := c.DoWhileResponsive(t.Context(), callOf(test.lane, get("k"))); errors.Is(err, ErrNotSent) != (test.want != nil) {
					t.Errorf("the next DoWhileResponsive = %v; want ErrNotSent: %t", err, test.want != nil)
				}
			})
		})
	}
}

// cutOffWithin reports whether any check finds the node cut off.
func (r *reachability) cutOffWithin(d time.Duration, links map[string]*link) bool {
	for range d / probeEvery {
		time.Sleep(probeEvery)
		if r.check(links, time.Now()) {
			return true
		}
	}
	return false
}

func TestPeerWithASlowStoreIsReachable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := slowPeer(t, ClientConfig{}, new(atomic.Bool))
		done := make(chan error)
		go func() { done <- c.DoWhileResponsive(t.Context(), callOf(ReplicaReads, get("slow"))) }()
		r := reachability{members: map[*Client]*observed{}}
		if r.cutOffWithin(3*time.Second, map[string]*link{c.name: {Client: c, member: true}}) {
			t.Error("the node counts as cut off")
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestOneUnansweredCallRevealsThatNoMemberAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int64
		drop := func(ctx context.Context, _ string) (net.Conn, error) {
			dials.Add(1)
			<-ctx.Done()
			return nil, ctx.Err()
		}
		links := map[string]*link{}
		for _, name := range []string{"a", "b", "c", "d"} {
			links[name] = &link{Client: NewClient(ClientConfig{Self: named("client"), Dial: drop}, name, name+":1", 0), member: true}
			defer links[name].Close()
		}
		r := reachability{members: map[*Client]*observed{}}
		if r.cutOffWithin(time.Minute, links) || dials.Load() > 0 {
			t.Errorf("an idle node counts as cut off, or has dialed %d times", dials.Load())
		}
		links["a"].probe()
		if !r.cutOffWithin(suspectAfter+2*probeEvery, links) {
			t.Error("the node does not count as cut off")
		}
		for _, down := range []bool{true, false} {
			for _, l := range links {
				l.down = down
			}
			if !r.check(links, time.Now()) {
				t.Errorf("the node is no longer cut off after gossip has set down to %v", down)
			}
		}
	})
}

func TestRemovedMembersDoNotCountTowardAMajority(t *testing.T) {
	t.Parallel()
	links := map[string]*link{"left": {member: true, down: true, storage: 1}}
	for _, removed := range []bool{false, true} {
		r := reachability{removed: func(uint64) bool { return removed }}
		if cutOff := r.check(links, time.Now()); cutOff == removed {
			t.Errorf("with the other member removed=%t, cut off is %t", removed, cutOff)
		}
	}
}

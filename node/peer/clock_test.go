package peer

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// clockAt returns a clock that is frozen at the Unix millisecond ms, and has issued the given number of timestamps.
func clockAt(ms int64, readings int) *kv.Clock {
	c := kv.NewClock(func() time.Time { return time.UnixMilli(ms) })
	_, _ = c.Next(readings) // It cannot fail, because the clock has no ceiling.
	return c
}

// wallOf returns the Unix millisecond of a reading.
func wallOf(reading uint64) int64 { return kv.Version{Time: reading}.Wall().UnixMilli() }

// The peer does not adopt such a clock on any lane.
func TestReplicaRefusesACoordinatorWhoseClockIsTooFarAhead(t *testing.T) {
	t.Parallel()
	const now = 1_000_000
	limit := kv.MaxAhead.Milliseconds()
	for _, tc := range []struct {
		ahead int64
		bad   bool
	}{{0, false}, {limit, false}, {limit + 1, true}, {1 << 40, true}, {-now / 2, false}} {
		for _, lane := range []Lane{Reads, Writes, ReplicaReads, ReplicaWrites} {
			served := 0
			there, here := clockAt(now, 1), clockAt(now+tc.ahead, 5000)
			addr := serve(t, ServerConfig{Clock: there}, &fakeNode{serve: func(_ context.Context, call *Call) { served += len(call.Ops) }}, nil)
			call := callOf(lane, get("k"), get("l"))
			if err := dialled(t, ClientConfig{Clock: here}, addr).Do(within(t, testPatience), call); err != nil {
				t.Fatal(err)
			}
			refused := tc.bad && lane.ofReplicas()
			if want := len(call.Ops); refused == (served == want) || refused != (served == 0) {
				t.Errorf("lane %d, %d ms ahead: %d operations were served; want none if refused (%t), and otherwise all",
					lane, tc.ahead, served, refused)
			}
			for _, r := range call.Results {
				if errors.Is(r.Err, ErrClock) != refused {
					t.Errorf("lane %d, %d ms ahead: the result's error is %v; want ErrClock: %t", lane, tc.ahead, r.Err, refused)
				}
				if refused && (!strings.Contains(r.Err.Error(), "client") || !strings.Contains(r.Err.Error(), "server")) {
					t.Errorf("the error is %v, want it to name both nodes", r.Err)
				}
			}
			if behind := there.Last() < here.Last(); behind != tc.bad && tc.ahead >= 0 {
				t.Errorf("lane %d, %d ms ahead: the peer's clock is at %d; want it behind the caller's: %t",
					lane, tc.ahead, wallOf(there.Last()), tc.bad)
			}
		}
	}
}

func TestClockTooFarAheadIsNotAdoptedButCallsSucceed(t *testing.T) {
	t.Parallel()
	const now = 1_000_000
	node := &fakeNode{
		serve: func(context.Context, *Call) {},
		scan:  func(context.Context, ScanRequest) (ScanPage, error) { return ScanPage{}, nil },
	}
	answers := Answers{"question": jsonless(func(context.Context, []byte) (any, error) { return nil, nil })}
	for how, contact := range contacts {
		for _, ahead := range []int64{0, kv.MaxAhead.Milliseconds() + 1} {
			here, there := clockAt(now, 1), clockAt(now+ahead, 5000)
			c := dialled(t, ClientConfig{Clock: here}, serve(t, ServerConfig{Clock: there}, node, answers))
			if err := contact(within(t, testPatience), c); err != nil {
				t.Errorf("%s of a peer that is ahead: %v, want nil", how, err)
			}
			if behind := here.Last() < there.Last(); behind != (ahead > 0) {
				t.Errorf("%s of a peer that is %d ms ahead leaves the clock at %d; want it adopted only within MaxAhead",
					how, ahead, wallOf(here.Last()))
			}
			here, there = clockAt(now+ahead, 5000), clockAt(now, 1)
			c = dialled(t, ClientConfig{Clock: here}, serve(t, ServerConfig{Clock: there}, node, answers))
			if err := contact(within(t, testPatience), c); err != nil {
				t.Errorf("%s by a node that is ahead: %v, want nil", how, err)
			}
			if behind := there.Last() < here.Last(); behind != (ahead > 0) {
				t.Errorf("%s by a node that is %d ms ahead leaves the peer's clock at %d; want it adopted only within MaxAhead",
					how, ahead, wallOf(there.Last()))
			}
		}
	}
}

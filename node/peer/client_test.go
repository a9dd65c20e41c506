package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

func TestResultsFollowTheOrderOfTheOperations(t *testing.T) {
	t.Parallel()
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{}, &fakeNode{}, nil))
	for _, lane := range []Lane{Reads, Writes, ReplicaReads, ReplicaWrites} {
		k := strconv.Itoa(int(lane))
		call := callOf(lane, get(k), put(k, "one"), get(k), put(k, "two"), get(k), kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(k)}}, get(k))
		if err := c.Do(within(t, testPatience), call); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range call.Results {
			got = append(got, fmt.Sprintf("%s %t %v", r.Entry.Value, r.Existed, r.Err))
		}
		want := []string{
			" false key not found", " false <nil>", "one false <nil>", " true <nil>", "two false <nil>", " true <nil>", " false key not found",
		}
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("lane %d: result %d is %q, want %q", lane, i, got[i], want[i])
			}
		}
		if key := call.Results[2].Entry.Key; string(key) != k {
			t.Errorf("lane %d: the entry's key is %q, want %q", lane, key, k)
		}
	}
}

func TestManyOperationsAndLargeValuesArriveIntact(t *testing.T) {
	if testing.Short() {
		t.Skip("it sends 100,000 operations and large values")
	}
	t.Parallel()
	for _, tc := range []struct {
		name       string
		ops, value int
		frame      int
	}{
		{"100,000 operations", 100_000, 8, 0},
		{"64 values of 1 MiB", 64, 1 << 20, 0},
		{"a frame for each operation", 500, 100, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := dialled(t, ClientConfig{FrameBytes: tc.frame}, serve(t, ServerConfig{FrameBytes: tc.frame}, &fakeNode{}, nil))
			puts, gets := &Call{Lane: Writes}, &Call{Lane: Reads}
			for i := range tc.ops {
				key := strconv.Itoa(i)
				value := bytes.Repeat([]byte(key), tc.value/len(key))
				puts.Ops = append(puts.Ops, kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: value}})
				gets.Ops = append(gets.Ops, get(key))
			}
			for _, call := range []*Call{puts, gets} {
				call.Results = make([]kv.Result, tc.ops)
				if err := c.Do(within(t, time.Minute), call); err != nil {
					t.Fatal(err)
				}
			}
			for i := range tc.ops {
				if err := puts.Results[i].Err; err != nil {
					t.Fatalf("put %d: %v", i, err)
				}
				if !bytes.Equal(gets.Results[i].Entry.Value, puts.Ops[i].Value) {
					t.Fatalf("get %d returns another value: %v", i, gets.Results[i].Err)
				}
			}
		})
	}
}

// A call that needs many frames does not hold up those that come after it.
func TestLargeCallLetsOthersThrough(t *testing.T) {
	t.Parallel()
	const large = 1000
	begun := make(chan struct{})
	begin := sync.OnceFunc(func() { close(begun) })
	c := dialled(t, ClientConfig{FrameBytes: 1}, serve(t, ServerConfig{}, &fakeNode{serve: func(ctx context.Context, call *Call) {
		begin()
		if string(call.Ops[0].Key) == "last" {
			<-ctx.Done()
		}
	}}, nil))
	call := &Call{Ops: make([]kv.Op, large), Results: make([]kv.Result, large)}
	for i := range call.Ops {
		call.Ops[i] = get("first")
	}
	call.Ops[large-1] = get("last") // blocks until the call is canceled
	ctx, cancel := context.WithCancel(within(t, testPatience))
	done := make(chan error, 1)
	go func() { done <- c.Do(ctx, call) }()
	<-begun
	if err := c.Do(ctx, callOf(Reads, get("small"))); err != nil {
		t.Errorf("Do of the small call = %v, want nil", err)
	}
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("Do of the large call = %v, want context.Canceled", err)
	}
}

func TestDeadlineReachesThePeer(t *testing.T) {
	t.Parallel()
	seen := make(chan time.Duration, 1)
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{}, &fakeNode{serve: func(ctx context.Context, call *Call) {
		deadline, _ := ctx.Deadline()
		seen <- time.Until(deadline)
	}}, nil))
	if err := c.Do(within(t, time.Hour), callOf(Reads, get("k"))); err != nil {
		t.Fatal(err)
	}
	if left := <-seen; left > time.Hour+time.Second || left < time.Hour-time.Minute {
		t.Errorf("the peer's deadline is in %v, want about an hour", left)
	}
}

func TestLaneAndRingVersionsReachThePeer(t *testing.T) {
	t.Parallel()
	seen := make(chan Call, 1)
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{}, &fakeNode{serve: func(_ context.Context, call *Call) {
		seen <- Call{Lane: call.Lane, Ring: call.Ring, Read: call.Read}
	}}, nil))
	for _, lane := range []Lane{Reads, Writes, ReplicaReads, ReplicaWrites} {
		call := callOf(lane, get("k"))
		call.Ring, call.Read = 100+uint64(lane), 90+uint64(lane)
		if err := c.Do(within(t, testPatience), call); err != nil {
			t.Fatal(err)
		}
		if got := <-seen; got.Lane != lane || got.Ring != call.Ring || got.Read != call.Read {
			t.Errorf("lane %d, rings %d and %d arrive as %d, %d and %d", lane, call.Ring, call.Read, got.Lane, got.Ring, got.Read)
		}
	}
}

func TestRestOfAnAbandonedCallIsNotSent(t *testing.T) {
	t.Parallel()
	seen, release := make(chan string, 9), make(chan struct{})
	c := dialled(t, ClientConfig{FrameBytes: 1}, serve(t, ServerConfig{}, &fakeNode{serve: func(_ context.Context, call *Call) {
		seen <- string(call.Ops[0].Key)
		<-release
	}}, nil))
	ctx, cancel := context.WithCancel(within(t, testPatience))
	done := make(chan error, 1)
	go func() { done <- c.Do(ctx, callOf(Reads, get("first"), get("rest"))) }()
	<-seen
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Fatalf("Do of the canceled call = %v, want context.Canceled", err)
	}
	close(release)
	for range 2 { // The first call may overtake the rest of the abandoned one.
		if err := c.Do(within(t, testPatience), callOf(Reads, get("next"))); err != nil {
			t.Fatal(err)
		}
		if key := <-seen; key != "next" {
			t.Errorf("the peer received %q, want next", key)
		}
	}
}

func TestReplicaLanesDoNotWaitForCoordinatorLanes(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{}, &fakeNode{serve: func(_ context.Context, call *Call) {
		if !call.Lane.ofReplicas() {
			<-release
		}
	}}, nil))
	ctx := within(t, testPatience)
	var group sync.WaitGroup
	for _, lane := range []Lane{Reads, Writes} {
		group.Go(func() {
			if err := c.Do(ctx, callOf(lane, get("k"))); err != nil {
				t.Errorf("Do on a coordinator lane = %v, want nil", err)
			}
		})
	}
	for _, lane := range []Lane{ReplicaReads, ReplicaWrites} {
		if err := c.Do(ctx, callOf(lane, get("k"))); err != nil {
			t.Errorf("Do on a replica lane = %v, want nil", err)
		}
	}
	close(release)
	group.Wait()
}

func TestErrorsOfOperationsArrive(t *testing.T) {
	t.Parallel()
	want := []error{nil, ErrStale, fmt.Errorf("n3: %w", ErrUnavailable), kv.ErrPrecondition, kv.ErrFull, context.DeadlineExceeded}
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{}, &fakeNode{serve: func(_ context.Context, call *Call) {
		for i := range call.Results {
			call.Results[i].Err = want[i]
		}
	}}, nil))
	call := callOf(Writes)
	for range want {
		call.Ops = append(call.Ops, get("k"))
	}
	call.Results = make([]kv.Result, len(want))
	if err := c.Do(within(t, testPatience), call); err != nil {
		t.Fatal(err)
	}
	for i, sentinel := range []error{nil, ErrStale, ErrUnavailable, kv.ErrPrecondition, kv.ErrFull, context.DeadlineExceeded} {
		if !errors.Is(call.Results[i].Err, sentinel) {
			t.Errorf("%v arrives as %v, want it to match %v", want[i], call.Results[i].Err, sentinel)
		}
	}
}

func TestClocksAreObservedBothWays(t *testing.T) {
	t.Parallel()
	frozen := func() time.Time { return time.UnixMilli(1000) }
	for name, contact := range contacts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			here, there := kv.NewClock(frozen), kv.NewClock(frozen)
			var atWork, stamped uint64
			work := func() {
				atWork = there.Last()
				stamped, _ = there.Next(5000) // It cannot fail, because the clock has no ceiling.
			}
			node := &fakeNode{
				serve: func(context.Context, *Call) { work() },
				scan:  func(context.Context, ScanRequest) (ScanPage, error) { work(); return ScanPage{}, nil },
			}
			answer := func(context.Context, []byte) (any, error) { work(); return nil, nil }
			addr := serve(t, ServerConfig{Clock: there}, node, Answers{"question": jsonless(answer)})
			c, ctx := dialled(t, ClientConfig{Clock: here}, addr), within(t, testPatience)
			if err := contact(ctx, c); err != nil { // with a handshake, which carries clocks too
				t.Fatal(err)
			}
			before, _ := here.Next(10_000) // It cannot fail, because the clock has no ceiling.
			if err := contact(ctx, c); err != nil {
				t.Fatal(err)
			}
			if atWork < before {
				t.Errorf("the peer's clock was %d while it served, want at least the caller's %d", atWork, before)
			}
			if here.Last() < stamped {
				t.Errorf("the caller's clock is %d after the reply, want at least the peer's %d", here.Last(), stamped)
			}
		})
	}
}

func TestDoRejectsOversizedInvalidAndCanceledCalls(t *testing.T) {
	t.Parallel()
	c := dialled(t, ClientConfig{MaxFrame: 1000}, serve(t, ServerConfig{}, &fakeNode{}, nil))
	if err := c.Do(t.Context(), callOf(Writes, put("k", string(make([]byte, 1000))))); !errors.Is(err, kv.ErrTooLarge) {
		t.Errorf("Do of an operation above MaxFrame = %v, want ErrTooLarge", err)
	}
	if err := c.Do(t.Context(), &Call{Ops: []kv.Op{get("k")}}); err == nil {
		t.Error("Do without a Results slice succeeded, want an error")
	}
	if err := c.Do(t.Context(), callOf(laneCount, get("k"))); err == nil {
		t.Error("Do on an unknown lane succeeded, want an error")
	}
	if err := c.Do(t.Context(), callOf(Reads)); err != nil {
		t.Errorf("Do without operations = %v, want nil", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.Do(ended, callOf(Reads, get("k"))); !errors.Is(err, context.Canceled) {
		t.Errorf("Do with a canceled context = %v, want context.Canceled", err)
	}
}

func TestOversizedResultFailsOnlyItsOwnOperation(t *testing.T) {
	t.Parallel()
	node := &fakeNode{data: map[string][]byte{"large": make([]byte, 5000), "small": []byte("s")}}
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{MaxFrame: 4096}, node, nil))
	call := callOf(Reads, get("small"), get("large"), get("small"))
	if err := c.Do(within(t, testPatience), call); err != nil {
		t.Fatal(err)
	}
	if err := call.Results[1].Err; !errors.Is(err, kv.ErrTooLarge) {
		t.Errorf("get of the large value = %v, want ErrTooLarge", err)
	}
	for _, i := range []int{0, 2} {
		if r := call.Results[i]; r.Err != nil || string(r.Entry.Value) != "s" {
			t.Errorf("get of the small value = %q, %v; want s", r.Entry.Value, r.Err)
		}
	}
}

func TestCallWaitsForQueueSpaceUntilItsContextEnds(t *testing.T) {
	t.Parallel()
	op := put("k", string(make([]byte, 1000)))
	serving, release := make(chan struct{}, 9), make(chan struct{})
	c := dialled(t, ClientConfig{QueueBytes: 2500}, serve(t, ServerConfig{}, &fakeNode{serve: func(context.Context, *Call) {
		serving <- struct{}{}
		<-release
	}}, nil))
	ctx := within(t, testPatience)
	var group sync.WaitGroup
	begin := func() {
		group.Go(func() {
			if err := c.Do(ctx, callOf(Writes, op)); err != nil {
				t.Errorf("Do of a call that gets queue space = %v, want nil", err)
			}
		})
	}
	begin()
	<-serving // one in flight
	begin()   // and one in the queue
	waitFor(t, func() bool { return c.waiting(Writes) > 2*1000 })
	short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	if err := c.Do(short, callOf(Writes, op)); !errors.Is(err, ErrOverloaded) {
		t.Errorf("Do on a full queue = %v, want ErrOverloaded", err)
	}
	gone, cancel := context.WithCancel(ctx)
	time.AfterFunc(20*time.Millisecond, cancel)
	if err := c.Do(gone, callOf(Writes, op)); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled Do on a full queue = %v, want context.Canceled", err)
	}
	begin() // waits for space, and is then admitted
	close(release)
	group.Wait()
	begin() // there is room again
	large := callOf(Writes, op, op, op, op)
	group.Wait()
	if err := c.Do(ctx, large); err != nil {
		t.Errorf("Do of a call larger than the queue = %v, want nil", err)
	}
	if n := c.waiting(Writes); n != 0 {
		t.Errorf("the idle lane counts %d bytes, want 0", n)
	}
}

// waiting returns the bytes that a lane counts.
func (c *Client) waiting(lane Lane) int {
	l := c.lanes.all()[lane]
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

func TestCloseFailsPendingAndLaterCalls(t *testing.T) {
	t.Parallel()
	serving := make(chan struct{})
	addr := serve(t, ServerConfig{Drain: time.Millisecond}, &fakeNode{serve: func(ctx context.Context, _ *Call) {
		close(serving)
		<-ctx.Done()
	}}, Answers{"wait": jsonless(func(ctx context.Context, _ []byte) (any, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})})
	c := dialled(t, ClientConfig{}, addr)
	ctx := within(t, time.Minute)
	failed := make(chan error, 2)
	go func() { failed <- c.Do(ctx, callOf(Reads, get("k"))) }()
	go func() { failed <- c.ask(ctx, "wait", nil, new(any)) }()
	<-serving
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := <-failed; !errors.Is(err, ErrUnavailable) {
			t.Errorf("a call pending during Close = %v, want ErrUnavailable", err)
		}
	}
	if err := c.Do(ctx, callOf(Reads, get("k"))); !errors.Is(err, ErrUnavailable) {
		t.Errorf("Do after Close: %v, want ErrUnavailable", err)
	}
	if err := c.ask(ctx, "wait", nil, new(any)); !errors.Is(err, ErrUnavailable) {
		t.Errorf("Ask after Close: %v, want ErrUnavailable", err)
	}
}

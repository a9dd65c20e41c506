package peer

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
)

// store answers gets with values of a fixed size, up to the call's Room. It records the most bytes read at once.
type store struct {
	size int
	mu   sync.Mutex
	most int
}

func (s *store) serve(_ context.Context, call *Call) {
	read := 0
	for i := range call.Ops {
		if call.Room > 0 && read >= call.Room {
			call.Results[i].Err = ErrLater
			continue
		}
		call.Results[i].Entry = kv.Entry{Version: kv.Version{Time: 1}, Value: bytes.Repeat(call.Ops[i].Key[:1], s.size)}
		read += s.size
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.most = max(s.most, read)
}

func TestLargeReadsAreServedInPiecesThatFitTheMemory(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		memory    *budget.Budget
		size      int
		room      int // of the call
		most, all int
	}{
		"no bound":       {nil, 300_000, 0, 1 << 21, 100},
		"little memory":  {budget.New(1 << 20), 300_000, 0, 300_000, 100},
		"enough":         {budget.New(8 << 20), 300_000, 0, 1 << 21, 100},
		"small values":   {budget.New(1 << 20), 100, 0, unbudgetedBytes, 100},
		"a call's bound": {nil, 100_000, 250_000, 300_000, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &store{size: tc.size}
			c := dialled(t, ClientConfig{}, serve(t, ServerConfig{Memory: NewMemory(tc.memory)}, &fakeNode{serve: s.serve}, nil))
			call := &Call{Results: make([]kv.Result, 100), Room: tc.room}
			for i := range call.Results {
				call.Ops = append(call.Ops, get(string(rune('A'+i/2))))
			}
			for range 2 {
				if err := c.Do(within(t, time.Minute), call); err != nil {
					t.Fatal(err)
				}
				for i, r := range call.Results {
					switch {
					case i >= tc.all && errors.Is(r.Err, ErrLater):
					case r.Err != nil || len(r.Entry.Value) != tc.size || r.Entry.Value[0] != call.Ops[i].Key[0]:
						t.Fatalf("result %d has %d bytes, %v; want the %d bytes of its key's value", i, len(r.Entry.Value), r.Err, tc.size)
					}
				}
			}
			if s.most > tc.most {
				t.Errorf("%d bytes were read at once, want %d at most", s.most, tc.most)
			}
		})
	}
}

// A read that is served in pieces is repeated, which a write must not be.
func TestMixedCallIsServedInOrderWithReadsApartFromWrites(t *testing.T) {
	t.Parallel()
	node := &fakeNode{}
	c := dialled(t, ClientConfig{}, serve(t, ServerConfig{}, &fakeNode{serve: func(ctx context.Context, call *Call) {
		for i := range call.Ops {
			if call.Ops[i].Verb.IsWrite() != call.Ops[0].Verb.IsWrite() {
				t.Errorf("%s was served together with %s, want reads and writes apart", call.Ops[i].Verb, call.Ops[0].Verb)
			}
		}
		node.Serve(ctx, call)
	}}, nil))
	call := &Call{Lane: Writes, Results: make([]kv.Result, 600)}
	for i := range 200 {
		value := string(rune('A' + i%60))
		call.Ops = append(call.Ops, put("k", value), get("k"), kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte("k")}, Change: &kv.Change{}})
	}
	if err := c.Do(within(t, time.Minute), call); err != nil {
		t.Fatal(err)
	}
	for i, r := range call.Results {
		if want := call.Ops[i/3*3].Value; i%3 > 0 && !bytes.Equal(r.Entry.Value, want) {
			t.Fatalf("result %d is %q, want %q", i, r.Entry.Value, want)
		}
	}
}

// Replica calls are served even if coordinated calls hold all their memory. Waiting calls proceed once it is released.
func TestReplicasDoNotWaitForCoordinators(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, hold := newPipes(), make(chan struct{})
		memory := NewMemory(budget.New(1 << 20))
		t.Cleanup(serveOn(t, p, ServerConfig{Memory: memory}, &fakeNode{serve: func(_ context.Context, call *Call) {
			if call.Lane == Writes {
				<-hold
			}
		}}, nil))
		large := string(make([]byte, 200_000))
		do := func(lane Lane) error {
			c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
			call := callOf(lane, put("k", large))
			return c.Do(within(t, 5*time.Second), call)
		}
		var waiting sync.WaitGroup
		for range 2 { // there is room for one
			waiting.Go(func() {
				if err := do(Writes); err != nil {
					t.Errorf("Do on the Writes lane = %v, want nil", err)
				}
			})
		}
		synctest.Wait()
		if memory.Coordinator.TryAcquire(200_000) {
			t.Error("the coordinated call is not charged to the coordinator's budget")
		}
		begin := time.Now()
		if err := do(ReplicaWrites); err != nil || time.Since(begin) > 0 {
			t.Errorf("the replica call took %v with error %v, want success at once", time.Since(begin), err)
		}
		close(hold)
		waiting.Wait()
		time.Sleep(defaultStall) // idle sessions hold nothing
		if !memory.Coordinator.TryAcquire(1<<19) || !memory.Replica.TryAcquire(1<<19) {
			t.Error("idle sessions have not released all their memory")
		}
	})
}

func TestBusySessionReleasesMemoryThatOthersNeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		t.Cleanup(serveOn(t, p, ServerConfig{Memory: NewMemory(budget.New(1 << 20))}, &fakeNode{}, nil))
		busy, other := dialled(t, ClientConfig{Dial: p.dial}, "server:1"), dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		large := string(make([]byte, 200_000)) // there is room for one
		if err := busy.Do(within(t, time.Second), callOf(Writes, put("k", large))); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var working sync.WaitGroup
		working.Go(func() {
			for ctx.Err() == nil {
				if err := busy.Do(within(t, time.Second), callOf(Writes, put("k", "v"))); err != nil {
					t.Errorf("Do on the busy session = %v, want nil", err)
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
		time.Sleep(2 * defaultStall)
		if err := other.Do(within(t, time.Second), callOf(Writes, put("l", large))); err != nil {
			t.Errorf("a large Do beside a busy session = %v, want nil", err)
		}
		stop()
		working.Wait()
	})
}

// Operations take more memory than they have bytes in a frame. They wait for it, and if that is in
// vain, the error says that nothing was applied.
func TestManySmallOperationsWaitForMemory(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ops  int
		busy time.Duration // for which others hold most of the memory
		want error
	}{
		"free":           {maxFrameOps, 0, nil},
		"busy":           {1000, 5 * time.Second, nil},
		"busy, many":     {maxFrameOps, 5 * time.Second, nil},
		"busy, too long": {1000, 2 * defaultTimeout, ErrNotSent},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p, memory := newPipes(), NewMemory(budget.New(1<<20))
				t.Cleanup(serveOn(t, p, ServerConfig{Memory: memory}, &fakeNode{}, nil))
				const taken = 300_000
				memory.Coordinator.TryAcquire(taken)
				defer time.AfterFunc(tc.busy, func() { memory.Coordinator.Release(taken) }).Stop()
				synctest.Wait()
				call := callOf(Writes, slices.Repeat([]kv.Op{{Verb: kv.Delete, Entry: kv.Entry{Key: []byte("k")}}}, tc.ops)...)
				began := time.Now()
				if err := dialled(t, ClientConfig{Dial: p.dial}, "server:1").Do(within(t, time.Minute), call); err != nil {
					t.Fatal(err)
				}
				for _, r := range call.Results {
					if !errors.Is(r.Err, tc.want) {
						t.Fatalf("got %v, want %v", r.Err, tc.want)
					}
				}
				if took := time.Since(began); tc.want == nil && took != tc.busy {
					t.Errorf("the call took %v, want %v", took, tc.busy)
				}
				synctest.Wait()
				if tc.want == nil && !memory.Coordinator.TryAcquire(taken) {
					t.Error("the idle session keeps memory that the next frame would wait for")
				}
			})
		})
	}
}

package service

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

func reads(n *fakeNode, count, size int) (ops []kv.Op) {
	value := make([]byte, size)
	for i := range count {
		key := strconv.Itoa(i)
		n.Entries[key], ops = kv.Entry{Value: value}, append(ops, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}})
	}
	return ops
}

func TestDoAllReadsInPartsThatFitIntoMemory(t *testing.T) {
	t.Parallel()
	const memory, size = 8 << 20, 100 << 10
	n, all, room := newFakeNode(t), budget.New(memory), new(clientmem.Room)
	s := newService(n, all).Open(t.Context(), room, auth.Cluster)
	visited := 0
	err := s.DoAll(reads(n, 200, size), func(op *kv.Op, r *node.Reply) {
		if string(op.Key) != strconv.Itoa(visited) || len(r.Entry.Value) != size || room.Taken() < size || room.Taken() > memory/4 {
			t.Fatalf("result %d: key %s has %d bytes, %v; the session holds %d", visited, op.Key, len(r.Entry.Value), r.Err, room.Taken())
		}
		visited++
	})
	if err != nil || visited != 200 || slices.Max(n.calls) > firstReads {
		t.Errorf("%d results from calls of %v: %v", visited, n.calls, err)
	}
	s.Close()
	if !all.TryAcquire(memory) {
		t.Error("Close did not release all memory")
	}
}

func TestDoAllChecksEverythingFirst(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t)
	s := open(t, n)
	s.Grant = &auth.Grant{Permissions: auth.Write, Prefix: []byte("a")}
	valid := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("a")}}
	for _, test := range []struct {
		op   kv.Op
		want error
	}{
		{kv.Op{Verb: kv.Put}, client.ErrBadRequest},
		{kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("a"), ContentType: "\x00h"}}, client.ErrBadRequest},
		{kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("a"), Value: make([]byte, 1<<20+1)}}, client.ErrTooLarge},
		{kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("b")}}, client.ErrForbidden},
		{kv.Op{Verb: kv.Get, Entry: valid.Entry}, client.ErrForbidden},
		{kv.Op{Verb: kv.Purge, Entry: valid.Entry}, client.ErrForbidden},
	} {
		if err, alone := s.DoAll([]kv.Op{valid, test.op}, nil), s.Do(&test.op).Err; !errors.Is(err, test.want) || !errors.Is(alone, test.want) {
			t.Errorf("%s %q: got %v and %v, want %v", test.op.Verb, test.op.Key, err, alone, test.want)
		}
	}
	if len(n.calls) > 0 {
		t.Errorf("the node was called %d times", len(n.calls))
	}
}

func TestReadsBesideAWriteFailAloneWithoutMemory(t *testing.T) {
	t.Parallel()
	n, all := newFakeNode(t), budget.New(1<<20)
	s := newService(n, all).Open(t.Context(), new(clientmem.Room), auth.Cluster)
	defer s.Close()
	all.TryAcquire(1 << 20)
	var errs []error
	ops := append([]kv.Op{{Verb: kv.Put, Entry: kv.Entry{Key: []byte("new")}}}, reads(n, 1, 100<<10)...)
	if err := s.DoAll(ops, func(_ *kv.Op, r *node.Reply) { errs = append(errs, r.Err) }); err != nil {
		t.Fatal(err)
	}
	if errs[0] != nil || !errors.Is(errs[1], client.ErrOverloaded) || len(n.calls) != 1 || !s.Unrepeatable {
		t.Errorf("got %v after %d calls", errs, len(n.calls))
	}
}

func TestReadWaitsForMemoryWithoutItsValue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, all := newFakeNode(t), budget.New(1<<20)
		s := newService(n, all).Open(t.Context(), new(clientmem.Room), auth.Cluster)
		defer s.Close()
		all.TryAcquire(1 << 20)
		read := &reads(n, 1, 100<<10)[0]
		if err := s.Do(read).Err; !errors.Is(err, ErrMemory) {
			t.Errorf("without memory: got %v", err)
		}
		time.AfterFunc(time.Millisecond, func() {
			if got := s.InFlight.Load(); got != -1 {
				t.Errorf("a waiting request counts as in flight: %d", got)
			}
			all.Release(1 << 20)
		})
		if r := s.Do(read); r.Err != nil || len(r.Entry.Value) != 100<<10 {
			t.Errorf("once there is memory: got %d bytes, %v", len(r.Entry.Value), r.Err)
		}
	})
}

func TestReusedSessionKeepsNothingOfItsLastClient(t *testing.T) {
	t.Parallel()
	service := newService(newFakeNode(t), budget.New(1<<30))
	for range 10 {
		s := service.Open(t.Context(), new(clientmem.Room), auth.Anonymous)
		if s.DB != 0 || s.Needs != (Needs{}) || s.Copies != 0 || s.Unrepeatable || s.Watched.Any() || !s.Deadline().IsZero() {
			t.Fatalf("got %+v", s)
		}
		s.DB, s.Needs, s.Copies = 3, Needs{1, 1}, 2
		s.Limit(time.Now(), time.Minute)
		if _, _, err := s.Command(nil, arguments("SET", "a", "1")); errors.Join(err, s.Watched.Add(arguments("a"))) != nil {
			t.Fatal(err)
		}
		s.Close()
	}
}

// hookedNode calls a function for each single operation.
type hookedNode struct {
	*fakeNode
	hook func(context.Context, *kv.Op)
}

func (n hookedNode) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	n.hook(ctx, op)
	return node.Reply{}
}

func TestOnlyWritesCountTheirTimeFromArrival(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		left := map[kv.Verb]time.Duration{}
		s := open(t, hookedNode{fakeNode: newFakeNode(t), hook: func(ctx context.Context, op *kv.Op) {
			deadline, _ := ctx.Deadline()
			left[op.Verb] = time.Until(deadline)
		}})
		s.Limit(time.Now().Add(-2*time.Second), 3*time.Second)
		for _, verb := range []kv.Verb{kv.Get, kv.Put} {
			s.Do(&kv.Op{Verb: verb, Entry: kv.Entry{Key: []byte("a")}})
		}
		if left[kv.Get] != 3*time.Second || left[kv.Put] != time.Second || time.Until(s.Deadline()) != time.Second {
			t.Errorf("got %v", left)
		}
	})
}

func TestPanicMakesAWriteUnrepeatable(t *testing.T) {
	t.Parallel()
	s := open(t, hookedNode{fakeNode: newFakeNode(t), hook: func(context.Context, *kv.Op) { panic("bug") }})
	if err := s.Do(&kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("a")}}).Err; !errors.Is(err, ErrInternal) || !s.Unrepeatable {
		t.Errorf("got %v", err)
	}
}

// Not parallel, because it counts the allocations of the process.
func TestSingleOperationAllocatesOnlyItsDeadline(t *testing.T) {
	s := open(t, hookedNode{fakeNode: newFakeNode(t), hook: func(context.Context, *kv.Op) {}})
	for _, verb := range []kv.Verb{kv.Get, kv.Put} {
		op := kv.Op{Verb: verb, Entry: kv.Entry{Key: []byte("a")}}
		if allocations := testing.AllocsPerRun(100, func() { s.Do(&op) }); allocations > 1 {
			t.Errorf("%s: %v allocations", verb, allocations)
		}
	}
}

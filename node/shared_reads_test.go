package node

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// readCounter is a store that counts the reads of the key k.
type readCounter struct {
	*memorykv.Store
	reads atomic.Int64
}

func (s *readCounter) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	if string(key) == "k" {
		s.reads.Add(1)
	}
	return s.Store.Get(ctx, key, dst)
}

func TestBatchReadsAKeyOnceBetweenItsWrites(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	store := &readCounter{Store: newLasting(t).Store}
	n := c.startOver("n1", store)
	c.awaitRing(1)
	c.put(n, "k", "old")
	key := []byte("k")
	version := opkind.NewRead(key, false)
	value := opkind.NewRead(key, true)
	missing := opkind.NewRead([]byte("missing"), true)
	write := opkind.NewBlind(kv.Put, kv.Entry{Key: key, Value: []byte("new")})

	before := store.reads.Load()
	n.DoAll(t.Context(), []kv.Op{write, write})
	readsOfWrites := store.reads.Load() - before
	c.put(n, "k", "old")

	before = store.reads.Load()
	replies := n.DoAll(t.Context(), []kv.Op{version, value, missing, value, missing, write, write, value, version, value})
	if reads := store.reads.Load() - before - readsOfWrites; reads != 2 {
		t.Errorf("the key was read %d times, want once before and once after its writes", reads)
	}
	var got []string
	for _, reply := range replies {
		if errors.Is(reply.Err, kv.ErrNotFound) {
			got = append(got, "nil")
			continue
		}
		if reply.Err != nil || reply.Entry.Version.IsZero() {
			t.Fatalf("a reply has the version %v and the error %v", reply.Entry.Version, reply.Err)
		}
		got = append(got, string(reply.Entry.Value))
		clear(reply.Entry.Value) // The other replies must not change with it.
	}
	if want := []string{"", "old", "nil", "old", "nil", "", "", "new", "", "new"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCopiesOfAValueKeepToTheRoom(t *testing.T) {
	t.Parallel()
	const size, room = 10_000, 25_000
	c := newReplicated(t, 3, 3)
	n := c.node("n1")
	c.put(n, "k", strings.Repeat("x", size))
	ops := slices.Repeat([]kv.Op{opkind.NewRead([]byte("k"), true)}, 20)
	replies := n.DoAll(work.WithHolder(t.Context(), &work.Holder{MaxRead: room}), ops)

	served := slices.IndexFunc(replies, func(r Reply) bool { return r.Err != nil })
	if served < room/size || served > 2+room/size {
		t.Fatalf("the first error is that of read %d, want it after about %d bytes", served, room)
	}
	for i, reply := range replies {
		if i < served && len(reply.Entry.Value) != size || i >= served && !errors.Is(reply.Err, peer.ErrLater) {
			t.Errorf("read %d has %d bytes and the error %v, and the first %d were served", i, len(reply.Entry.Value), reply.Err, served)
		}
	}
}

func TestReadsThatCannotShareAResultRunInTurn(t *testing.T) {
	t.Parallel()
	read := func(withValue bool, need int, condition *kv.Condition) kv.Op {
		op := opkind.NewRead([]byte("k"), withValue)
		op.Need = need
		op.If = condition
		return op
	}
	tombstones := &kv.Condition{Tombstones: true}
	together := [][]int{{0, 1}}
	inTurn := [][]int{{0}, {1}}
	for i, test := range []struct {
		first, second kv.Op
		want          [][]int
	}{
		{read(false, 0, nil), read(true, 0, nil), together},
		{read(true, 0, tombstones), read(true, 0, &kv.Condition{Tombstones: true}), together},
		{read(true, kv.All, nil), opkind.NewRead([]byte("other"), true), together},
		{read(true, kv.All, nil), read(true, 0, nil), inTurn},
		{read(true, 0, nil), read(true, 0, tombstones), inTurn},
		{read(true, 0, tombstones), read(true, 0, &kv.Condition{Tombstones: true, Since: 5}), inTurn},
		{read(true, 0, tombstones), read(false, 0, tombstones), inTurn},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			if got := waves([]kv.Op{test.first, test.second}); !reflect.DeepEqual(got, test.want) {
				t.Errorf("got the waves %v, want %v", got, test.want)
			}
		})
	}
}

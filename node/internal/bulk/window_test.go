package bulk

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
)

// A window gives back all of each record, by partition, and those of a key as they came.
func TestWindow(t *testing.T) {
	t.Parallel()
	const most, atOnce = 4 * batchBytes, 100
	partition := func(r Record) int { return kv.Partition(r.Key, ring.MaxPartitions) }
	rnd := rand.New(rand.NewPCG(1, 2))
	var w window
	for _, size := range []int{10, 2 * most, 5000} {
		var want, got []Record
		for {
			r := Record{
				Line: rnd.Int64(), Key: fmt.Append(nil, rnd.IntN(500)), Value: bytes.Repeat([]byte{byte(rnd.Int())}, size),
				ContentType: "a/b"[:3*rnd.IntN(2)], Expires: rnd.Int64N(2), Need: kv.All + rnd.IntN(4), Create: rnd.IntN(2) == 0,
			}
			if r.Create {
				r.Version = kv.Version{Time: rnd.Uint64(), Node: rnd.Uint64()}
			}
			if !w.fits(&r, most) {
				break
			}
			w.add(partition(r), &r, most)
			want = append(want, r)
		}
		var b batch
		for w.sort(); w.take(&b, batchLimits{records: atOnce, bytes: batchBytes}); {
			if len(b.ops) > atOnce || len(b.ops) > 1 && bytesOf(b.ops) > batchBytes {
				t.Errorf("a batch has %d records, of %d bytes", len(b.ops), bytesOf(b.ops))
			}
			for i, op := range b.ops {
				got = append(got, Record{b.lines[i], op.Key, op.Value, op.ContentType, op.Expires, op.Need, opkind.Of(&op) == opkind.Create, op.Version, nil})
			}
		}
		slices.SortStableFunc(want, func(a, b Record) int { return cmp.Compare(partition(a), partition(b)) })
		if !reflect.DeepEqual(got, want) || cap(w.data) > most {
			t.Errorf("values of %d bytes: %d of %d records came, or others; %d bytes are kept", size, len(got), len(want), cap(w.data))
		}
	}
}

func TestBatchesOfCreatesAreSmaller(t *testing.T) {
	t.Parallel()
	for create, want := range map[bool]int{false: diskLoad.batch, true: batchRecords} {
		var w window
		for i := range diskLoad.batch {
			w.add(0, &Record{Key: fmt.Append(nil, i), Create: create}, 4*batchBytes)
		}
		w.sort()
		var b batch
		w.take(&b, batchLimits{records: diskLoad.batch, bytes: batchBytes})
		if len(b.ops) != want {
			t.Errorf("create is %t: the batch has %d records, want %d", create, len(b.ops), want)
		}
	}
}

// Loads share the memory for windows, and one that finds none goes on without.
func TestLoadsShareTheMemoryForWindows(t *testing.T) {
	t.Parallel()
	n := NewLoader(nil, new(fakeWriter), nil, usualLoad.windows)
	for range 2 {
		first, second := n.Start(t.Context(), nil), n.Start(t.Context(), nil)
		if first.sizes != usualLoad || second.sizes != leastLoad {
			t.Errorf("two loads have %+v and %+v", first.sizes, second.sizes)
		}
		if err := cmp.Or(first.Close(), second.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

func bytesOf(ops []kv.Op) (size int) {
	for _, op := range ops {
		size += len(op.Key) + len(op.Value)
	}
	return size
}

package keyscan

import (
	"math"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
)

func shardFormat(index, parts int) Format {
	return Format{Shard: keyhash.SlotRange{Index: index, Parts: parts}.ID(), Partitions: kv.DefaultPartitions}
}

func TestCursorsFitAFloat64AndOnlyTheirShard(t *testing.T) {
	t.Parallel()
	for parts := range 32 { // Zero parts are the standalone port.
		for index := range max(parts, 1) {
			f := shardFormat(index, parts)
			for _, partition := range []int{0, 1, kv.DefaultPartitions - 1} {
				for _, c := range []Cursor{{Partition: partition, Hash: math.MaxUint32}, f.placeOf(partition, []byte("key")).Cursor} {
					n := f.Encode(c)
					if got, ok := f.Decode(n); !ok || got != c || n >= 1<<53 {
						t.Fatalf("%+v: %+v is %d, and then %+v", f, c, n, got)
					}
					for other := range parts {
						if _, ok := shardFormat(other, parts+1).Decode(n); ok {
							t.Fatalf("%+v: a shard of a larger cluster accepts %d", f, n)
						}
					}
				}
			}
		}
	}
}

func TestHashCursorsMatchTheReleasedFormat(t *testing.T) {
	t.Parallel()
	for f, want := range map[Format]uint64{{}: 7<<16 | 3, shardFormat(0, 3): (4<<32|7)<<12 | 3} {
		if got := f.Encode(Cursor{Partition: 3, Hash: 7}); got != want {
			t.Errorf("%+v: got %d, want %d", f, got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(uint64(math.MaxUint64), uint16(0))
	f.Add(uint64(shiftedBit), uint16(0))
	f.Add(uint64(260<<44|9<<12), uint16(4))
	f.Fuzz(func(t *testing.T, n uint64, shard uint16) {
		format := Format{Shard: uint64(shard), Partitions: kv.DefaultPartitions}
		c, _ := format.Decode(n)
		if again, ok := format.Decode(format.Encode(c)); !ok || again != c {
			t.Errorf("%d is %+v, and then %+v", n, c, again)
		}
	})
}

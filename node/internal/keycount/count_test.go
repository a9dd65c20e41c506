package keycount

import (
	"encoding/binary"
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/quorums"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// answerOf returns the same tallies of databases 0 and 15 for each partition.
func answerOf(partitions int, hash uint32) (a countAnswer) {
	for p := range uint32(partitions) {
		for _, field := range []uint32{p, 0, 300, 200, hash + p, p, 15, 1, 0, p} {
			a.Encoded = binary.LittleEndian.AppendUint32(a.Encoded, field)
		}
	}
	a.compact()
	return a
}

// ringAfterForcedRemoval returns a ring in which some partitions have more replicas than its replication factor.
func ringAfterForcedRemoval(t *testing.T) *ring.Ring {
	before := ringtest.New(t, 1, 1, 2, 3)
	next := ringtest.New(t, 2, 4, 5, 6)
	record := ringtest.New(t, 3, 4, 5, 6).Record()
	record.Cluster = "renamed"
	after, err := ring.New(record)
	if err != nil {
		t.Fatal(err)
	}
	return ring.Left(before, []*ring.Ring{before, next, after}, func(storage uint64) bool { return storage < 3 })
}

func TestCountsAgreeOnlyIfTheirHashesDo(t *testing.T) {
	t.Parallel()
	const partitions = ringtest.Partitions
	for _, r := range []*ring.Ring{ringtest.New(t, 1, 3, 4), ringAfterForcedRemoval(t)} {
		for hash, agreed := range map[uint32]bool{1 << 31: true, 7: false} {
			answers := map[uint64]countAnswer{3: answerOf(partitions, 1<<31)}
			for _, storage := range []uint64{4, 5, 6} {
				answers[storage] = answerOf(partitions, hash)
			}
			got, err := sumCounts(quorums.New(r), answers)
			if err != nil {
				t.Fatal(err)
			}
			want := KeyCount{Keys: 300 * partitions, Expiring: 200 * partitions, Agreed: agreed}
			if got[0] != want || got[15] != (KeyCount{Keys: partitions, Agreed: true}) {
				t.Errorf("databases 0 and 15 have %+v and %+v, want %+v and %d keys", got[0], got[15], want, partitions)
			}
		}
	}
}

func TestTruncatedCountsAreAnError(t *testing.T) {
	t.Parallel()
	a := answerOf(1, 0)
	for range 6 {
		a.Compact = a.Compact[:len(a.Compact)-1]
		if got, err := sumCounts(quorums.New(ringtest.New(t, 1, 1)), map[uint64]countAnswer{1: a}); err == nil {
			t.Errorf("%x gives %v", a.Compact, got)
		}
	}
}

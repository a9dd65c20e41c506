package keyspace

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/ring/ringtest"
)

// A listing asks no more members than it needs, and a majority of each partition's
// replicas.
func TestSpare(t *testing.T) {
	t.Parallel()
	for members, spares := range map[int]int{1: 0, 2: 0, 3: 1, 4: 1, 7: 1} {
		var storages []uint64
		for i := range members {
			storages = append(storages, uint64(i+1))
		}
		r := ringtest.New(t, 1, storages...)
		byWhom := map[int]bool{}
		for self := range members {
			spared := spare(newQuorums(r), 0, self, func(*ring.Member) bool { return false })
			count := 0
			for at, is := range spared {
				if is {
					count++
					byWhom[at] = true
				}
			}
			if spared[self] || count < spares {
				t.Errorf("member %d of %d spares %v", self, members, spared)
			}
			for p := range r.Partitions() {
				asked := 0
				for _, at := range r.Replicas(p) {
					if !spared[at] {
						asked++
					}
				}
				if asked < quorum.Majority(len(r.Replicas(p))) {
					t.Fatalf("of partition %d %d of %v are asked, without %v", p, asked, r.Replicas(p), spared)
				}
			}
		}
		if members == 3 && len(byWhom) != 3 {
			t.Errorf("of three, only %v are ever spared", byWhom)
		}
	}
}

// A page is rejected if it names partitions that were not requested, which may not exist.
func TestPageOfOtherPartitions(t *testing.T) {
	t.Parallel()
	req := peer.ScanRequest{Partition: 3, Until: 8}
	for name, c := range map[string]struct {
		page peer.ScanPage
		fits bool
	}{
		"all":          {peer.ScanPage{Entries: []peer.ScanEntry{{Partition: 3}, {Partition: 7}}, NextPartition: 8}, true},
		"some":         {peer.ScanPage{NextPartition: 3}, true},
		"before":       {peer.ScanPage{Entries: []peer.ScanEntry{{Partition: 2}}, NextPartition: 8}, false},
		"behind":       {peer.ScanPage{Entries: []peer.ScanEntry{{Partition: 8}}, NextPartition: 8}, false},
		"negative":     {peer.ScanPage{Entries: []peer.ScanEntry{{Partition: -1}}, NextPartition: 8}, false},
		"goes on far":  {peer.ScanPage{NextPartition: 1 << 30}, false},
		"goes on back": {peer.ScanPage{NextPartition: 2}, false},
	} {
		if err := within(&c.page, req); (err == nil) != c.fits || err != nil && !errors.Is(err, peer.ErrUnavailable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSparePrefersASlowMember(t *testing.T) {
	t.Parallel()
	r := ringtest.New(t, 1, 1, 2, 3)
	for self := range r.Members() {
		for at, slow := range r.Members() {
			spared := spare(newQuorums(r), 0, self, func(m *ring.Member) bool { return m.Storage == slow.Storage })
			if spared[at] != (at != self) {
				t.Errorf("member %d spares %v while member %d is slow", self, spared, at)
			}
		}
	}
}

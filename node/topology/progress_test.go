package topology

import (
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

// Node a missed that all had synced version 2, and first learns that one of its members was removed.
func TestReadsFollowAnotherMember(t *testing.T) {
	t.Parallel()
	one, two, three := record(1, "c", "a", "b"), record(2, "c", "a", "b", "d"), record(3, "c", "a", "b")
	a, b, d := two.Members[0].Storage, two.Members[1].Storage, two.Members[2].Storage
	three.Removed = []ring.Removed{{Storage: d, Forgotten: true}}
	for _, done := range []uint64{1, 2} {
		h := knows(a, one, two, three)
		h.Progress = map[uint64]Progress{a: {Ack: 3, Sync: 2, Done: 1}, b: {Ack: 3, Sync: 2, Done: done}, d: {Ack: 2, Sync: 2, Done: 1}}
		h.advance()
		if h.Read != done {
			t.Errorf("a reads version %d while b reads %d", h.Read, done)
		}
	}
}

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

// Node b is only in version 1, and may still be writing to that version alone.
func TestReadsSwitchOnlyAfterALeavingMemberHasAcknowledged(t *testing.T) {
	t.Parallel()
	for _, ack := range []uint64{1, 2} {
		h := knows(1, record(1, "c", "a", "b"), record(2, "c", "a"))
		h.Progress = map[uint64]Progress{1: {Ack: 2, Sync: 2, Done: 1}, 2: {Ack: ack, Sync: 1, Done: 1}}
		h.advance()
		if h.Read != ack {
			t.Errorf("a reads version %d while b has acknowledged %d", h.Read, ack)
		}
	}
}

// The forgotten member may have been one of the only two replicas with a write.
func TestReadsDoNotSwitchToAVersionWithAForgottenMember(t *testing.T) {
	t.Parallel()
	three := record(3, "c", "a", "b", "d")
	remove(&three, 3, true)
	h := knows(1, record(1, "c", "a", "b"), record(2, "c", "a", "b", "d"), three)
	for storage := range uint64(3) {
		h.Progress[storage+1] = Progress{Ack: 2, Sync: 2, Done: 1}
	}
	h.advance()
	if h.Read != 1 {
		t.Errorf("a reads version %d, want 1", h.Read)
	}
}

func TestSyncStartsFromTheOldestVersionAfterAForcedRemoval(t *testing.T) {
	t.Parallel()
	for cluster, want := range map[string]uint64{"c": 2, "c.2-ab": 1} {
		h := knows(1, record(1, "c", "a", "b"), record(2, "c", "a", "b", "d"), record(3, cluster, "a"))
		h.Read = 2
		if got := h.base(); got != want {
			t.Errorf("cluster %s: the sources start at version %d, want %d", cluster, got, want)
		}
	}
}

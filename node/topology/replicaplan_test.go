package topology

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestWritesNeedEveryLiveRingAndReadsOnlyTheReadRing(t *testing.T) {
	t.Parallel()
	older, newer := ringtest.New(t, 1, 1, 2, 3), ringtest.New(t, 2, 3, 4, 5) // They share one member.
	s := &State{Ring: newer, Read: older, Live: []*ring.Ring{older, newer}}
	to, err := ReplicasOf(s, 0, 0, 4)
	if err != nil {
		t.Fatal(err)
	}
	if len(to.Members) != 5 || to.Self < 0 || to.Members[to.Self].Storage != 4 || to.N != 3 {
		t.Fatalf("ReplicasOf = %+v, want 5 members, Self at storage 4, and N = 3", to)
	}
	yes := func(storages ...uint64) (m quorum.Mask) {
		for at, member := range to.Members {
			for _, s := range storages {
				if member.Storage == s {
					m = m.With(at)
				}
			}
		}
		return m
	}
	for _, c := range []struct {
		holders []uint64
		enough  bool
	}{
		{[]uint64{1, 2, 3}, false}, // only one replica of the newer ring
		{[]uint64{3, 4, 5}, false}, // only one replica of the older ring
		{[]uint64{1, 4, 5}, false},
		{[]uint64{1, 3, 4}, true},
		{[]uint64{1, 2, 4, 5}, true},
	} {
		if got := to.Write.Reached(yes(c.holders...)); got != c.enough {
			t.Errorf("Write.Reached(%v) = %t, want %t", c.holders, got, c.enough)
		}
	}
	if to.Read.Of != yes(1, 2, 3) || to.Read.Need != 2 {
		t.Errorf("a read asks %b and needs %d; want storages 1 to 3, and 2", to.Read.Of, to.Read.Need)
	}
	if _, err := ReplicasOf(s, 0, 4, 4); !errors.Is(err, kv.ErrBadNeed) {
		t.Errorf("ReplicasOf that needs 4 of 3 replicas = %v, want ErrBadNeed", err)
	}
}

func TestSurvivorsReplaceOnlyALostMajority(t *testing.T) {
	t.Parallel()
	older, newer := ringtest.New(t, 1, 1, 2), ringtest.New(t, 2, 3, 4)
	for removed, want := range []bool{false, true, false} {
		s := &State{Ring: newer, Read: older, Live: []*ring.Ring{older, newer}}
		s.gone = func(storage uint64) bool { return storage <= uint64(removed) }
		to, err := ReplicasOf(s, 0, 0, 3)
		if err != nil {
			t.Fatal(err)
		}
		var up quorum.Mask
		for at, m := range to.Members {
			if !s.Forgotten(m.Storage) {
				up = up.With(at)
			}
		}
		if got := to.UseSurvivors(s); got != want {
			t.Errorf("%d removed: changed = %t, want %t", removed, got, want)
		}
		if got := to.Write.Reached(up); got != (removed < 2) {
			t.Errorf("%d removed: the others are a quorum: %t", removed, got)
		}
		if to.Write.Reached(up&^to.Read.Of) || to.Write.Reached(up&to.Read.Of) {
			t.Errorf("%d removed: one ring alone is a quorum", removed)
		}
	}
}

func TestWriteNeedsAMajorityOfEachRingsReplicationFactor(t *testing.T) {
	t.Parallel()
	three := ringtest.New(t, 1, 1, 2, 3, 4, 5)
	five, err := ring.New(ring.Record{Version: 2, Cluster: "c", Partitions: ringtest.Partitions, Replicas: 5, Members: three.Members()})
	if err != nil {
		t.Fatal(err)
	}
	live := []*ring.Ring{three, five}
	for _, read := range live {
		plan, err := ReplicasOf(&State{Ring: five, Read: read, Live: live}, 0, 0, 1)
		if err != nil {
			t.Fatal(err)
		}
		if plan.Write[0].Need != 2 || plan.Write[1].Need != 3 {
			t.Errorf("while reads use %d replicas, a write needs %d of three and %d of five, want 2 and 3",
				read.Copies(), plan.Write[0].Need, plan.Write[1].Need)
		}
	}
}

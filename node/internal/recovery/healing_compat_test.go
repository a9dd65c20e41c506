package recovery

import (
	"testing"

	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

func TestOlderReleaseIsDrainedOnlyByARingAfterTheDamage(t *testing.T) {
	t.Parallel()
	const damagedUnder = 5
	other := ring.Member{Name: "n2", Storage: 2, Weight: 1}
	for name, c := range map[string]struct {
		olderRelease bool
		live         []uint64
		ack          uint64
		waits        bool
	}{
		"it has answered the drain":       {live: []uint64{5}, ack: 5},
		"there is no new ring":            {olderRelease: true, live: []uint64{5}, ack: 5, waits: true},
		"the rebalance began earlier":     {olderRelease: true, live: []uint64{4, 5}, ack: 5, waits: true},
		"it has not acknowledged":         {olderRelease: true, live: []uint64{5, 6}, ack: 5, waits: true},
		"the copy would not raise fences": {olderRelease: true, live: []uint64{5}, ack: 6, waits: true},
		"it has acknowledged":             {olderRelease: true, live: []uint64{5, 6}, ack: 6},
		"the new ring has settled":        {olderRelease: true, live: []uint64{6}},
	} {
		s := &topology.State{Progress: map[uint64]topology.Progress{other.Storage: {Ack: c.ack}}}
		for _, version := range c.live {
			r, err := ring.New(ring.Record{Cluster: "c", Version: version, Partitions: 8, Replicas: 1, Members: []ring.Member{other}})
			if err != nil {
				t.Fatal(err)
			}
			s.Ring = r
			s.Live = append(s.Live, r)
		}
		a := attempt{
			Healer:  &Healer{closed: closure{newestRing: damagedUnder}},
			s:       s,
			answers: map[uint64]drainAnswer{other.Storage: {olderRelease: c.olderRelease}},
		}
		if got := a.awaitsNewRing(&other); got != c.waits {
			t.Errorf("%s: the repair waits: %v, want %v", name, got, c.waits)
		}
	}
}

package maintenance

import (
	"errors"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

func TestChooseSources(t *testing.T) {
	t.Parallel()
	group := func(need int, storages ...uint64) topology.Group {
		g := topology.Group{Need: need}
		for _, s := range storages {
			g.Members = append(g.Members, ring.Member{Storage: s})
		}
		return g
	}
	for name, c := range map[string]struct {
		groups   []topology.Group
		compared []uint64
		failed   []uint64
		want     []uint64
		stuck    bool
	}{
		"as many as are needed":          {groups: []topology.Group{group(2, 1, 2, 3)}, want: []uint64{1, 2}},
		"one serves two versions":        {groups: []topology.Group{group(1, 1, 2), group(2, 2, 1)}, want: []uint64{1, 2}},
		"what was compared counts":       {groups: []topology.Group{group(2, 1, 2, 3)}, compared: []uint64{1}, want: []uint64{2}},
		"another one for who has failed": {groups: []topology.Group{group(2, 1, 2, 3)}, failed: []uint64{1}, want: []uint64{2, 3}},
		"nothing is left to do":          {groups: []topology.Group{group(1, 1, 2)}, compared: []uint64{2}},
		"too few are left": {
			groups: []topology.Group{group(2, 1, 2)}, failed: []uint64{1}, want: []uint64{2}, stuck: true,
		},
	} {
		compared, failed := map[uint64]bool{}, map[uint64]error{}
		for _, id := range c.compared {
			compared[id] = true
		}
		for _, id := range c.failed {
			failed[id] = errors.New("away")
		}
		next, stuck := choose(&topology.Task{Groups: c.groups}, compared, failed)
		var got []uint64
		for _, m := range next {
			got = append(got, m.Storage)
		}
		if !slices.Equal(got, c.want) || (stuck != nil) != c.stuck {
			t.Errorf("%s: chose %v, stuck %t, want %v, %t", name, got, stuck != nil, c.want, c.stuck)
		}
	}
}

// A partition that needs two sources has not come with one.
func TestStuckPartitionIsYetToCome(t *testing.T) {
	t.Parallel()
	m := &Maintenance{transfer: transfer{coming: map[int]bool{7: true}, compared: map[int]map[uint64]bool{}, thresholds: map[int]uint64{}}}
	tasks := []topology.Task{{Partition: 7, Groups: []topology.Group{{Need: 2, Members: []ring.Member{{Storage: 1}, {Storage: 2}}}}}}
	for i, want := range []int64{1, 0} {
		m.forRing().keep([]int{7}, uint64(1+i), nil)
		m.forRing().sources(tasks, map[uint64]error{2: errors.New("down")})
		if _, coming, _ := m.Transfer(); coming != want {
			t.Errorf("after %d sources, %d partitions are to come", 1+i, coming)
		}
	}
}

// A replica of ring 2 may have been compared before it had received the partition itself.
func TestSourcesAreComparedAgainAfterReadsMove(t *testing.T) {
	t.Parallel()
	members := []ring.Member{{Name: "n1", Storage: 1, Weight: 1}}
	tasks := []topology.Task{{Partition: 7, Groups: []topology.Group{{Version: 2, Need: 1, Members: members}}}}
	m := new(Maintenance)
	for attempt, test := range []struct {
		read    uint64
		sources int
	}{{1, 1}, {1, 0}, {2, 1}} {
		read, err := ring.New(ring.Record{Version: test.read, Partitions: 8, Replicas: 1, Members: members})
		if err != nil {
			t.Fatal(err)
		}
		m.begin(3, read, tasks)
		if work, _ := m.forRing().sources(tasks, nil); len(work) != test.sources {
			t.Errorf("attempt %d compares %d sources, want %d", attempt, len(work), test.sources)
		}
		m.forRing().keep([]int{7}, 1, nil)
	}
}

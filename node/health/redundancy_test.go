package health

import (
	"testing"

	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

// ringShape is the number of members and the replication factor of a ring.
type ringShape struct{ members, replicas int }

// rebalancing returns the view of a rebalance at 40 %, whose reads use the live ring at index read.
func rebalancing(t *testing.T, read int, shapes ...ringShape) *View {
	t.Helper()
	storages := []uint64{1, 2, 3, 4, 5}
	var live []*ring.Ring
	most := 0
	for i, shape := range shapes {
		record := ringtest.New(t, uint64(i+1), storages[:shape.members]...).Record()
		record.Replicas = shape.replicas
		r, err := ring.New(record)
		if err != nil {
			t.Fatal(err)
		}
		live = append(live, r)
		most = max(most, shape.members)
	}
	v := sightOf(t, storages[:most]...)
	v.State = &topology.State{Ring: live[len(live)-1], Read: live[read], Live: live}
	v.Change = &Change{To: v.State.Version(), BytesToMove: 1000, BytesMoved: 400}
	return v
}

func TestRebalanceIsDegradedWhileKeysLackReplicas(t *testing.T) {
	t.Parallel()
	const twoOfThree = "; until that ends, some keys have only 2 of 3 replicas and cannot tolerate a failure"
	const oneOfThree = "; until that ends, some keys have only 1 of 3 replicas and cannot tolerate a failure"
	for name, test := range map[string]struct {
		live  []ringShape
		read  int
		state State
		what  string
	}{
		"a third node":        {[]ringShape{{2, 3}, {3, 3}}, 0, Degraded, "s3 is joining and receiving data (40%)" + twoOfThree},
		"two nodes join one":  {[]ringShape{{1, 3}, {3, 3}}, 0, Degraded, "s2 and s3 are joining and receiving data (40%)" + oneOfThree},
		"reads have switched": {[]ringShape{{2, 3}, {3, 3}}, 1, Degraded, "a rebalance is in progress (40%)" + twoOfThree},
		"a leave, then a join": {
			[]ringShape{{3, 3}, {2, 3}, {3, 3}}, 0, Degraded, "a rebalance is in progress (40%)" + twoOfThree,
		},
		"from one replica": {[]ringShape{{3, 1}, {3, 3}}, 0, Degraded, "the replication factor is being raised to 3 (40%)" + oneOfThree},
		"from three replicas": {
			[]ringShape{{5, 3}, {5, 5}}, 0, Degraded,
			"the replication factor is being raised to 5 (40%); until that ends, some keys have only 3 of 5 replicas",
		},
		"a fourth node":      {[]ringShape{{3, 3}, {4, 3}}, 0, OK, "s4 is joining and receiving data (40%)"},
		"fewer replicas":     {[]ringShape{{5, 5}, {5, 3}}, 0, OK, "a rebalance is in progress (40%)"},
		"a cancelled change": {[]ringShape{{5, 3}, {5, 3}}, 0, OK, "a rebalance is in progress (40%)"},
	} {
		problems := rebalancing(t, test.read, test.live...).Problems()
		if len(problems) != 1 || problems[0].State != test.state || problems[0].What != test.what || !problems[0].Transient {
			t.Errorf("%s: got %+v, want only the transient problem %q with the state %s", name, problems, test.what, test.state)
		}
	}
}

func TestSecondNodeOfThreeLeavesOnlyTheAdviceToAddOne(t *testing.T) {
	t.Parallel()
	problems := rebalancing(t, 0, ringShape{1, 3}, ringShape{2, 3}).Problems()
	if len(problems) != 2 || problems[0].State != Degraded || problems[0].Do == "" {
		t.Fatalf("got %+v, want advice and then the progress", problems)
	}
	if p := problems[1]; p.What != "s2 is joining and receiving data (40%)" || p.Do != "" {
		t.Errorf("the progress is %+v", p)
	}
}

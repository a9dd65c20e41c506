package storage

import (
	"fmt"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
)

// owners returns the placement for some members, and the member that each home prefers.
func owners(t *testing.T, members int) (*Placement, map[claim.Journal]string) {
	t.Helper()
	record := ring.Record{Version: 1, Cluster: "c", Partitions: 4096, Replicas: 3}
	for i := range members {
		record.Members = append(record.Members, ring.Member{Name: fmt.Sprintf("n%03d", i), Weight: 1})
	}
	r, err := ring.New(record)
	if err != nil {
		t.Fatal(err)
	}
	p, names := newPlacement(r, "n000"), map[claim.Journal]string{}
	for _, j := range p.Homes {
		names[j] = r.Members()[r.Owner(format.HeadKey(j))].Name
	}
	return p, names
}

func TestEachMemberIsHomeToAnEqualShare(t *testing.T) {
	t.Parallel()
	const tags = 9000
	for _, members := range []int{1, 3, 6, 9} {
		p, names := owners(t, members)
		shares := map[string]int{}
		for i := range tags {
			shares[names[p.homeOf(format.GroupOf(0, fmt.Appendf(nil, "{%d}", i)))]]++
		}
		for name, share := range shares {
			if len(shares) != members || share > tags*11/10/members {
				t.Errorf("%s is home to %d of %d tags, and %d of %d members to any", name, share, tags, len(shares), members)
			}
		}
		var databases []claim.Journal
		for db := range members {
			databases = append(databases, p.homeOf(format.Group(db)))
		}
		if databases[0] != 0 || len(slices.Compact(databases)) != members {
			t.Errorf("with %d members, the first databases are at %v", members, databases)
		}
	}
}

func TestJoinMovesFewTags(t *testing.T) {
	t.Parallel()
	const tags = 2000
	for _, members := range []int{9, 20, 100} {
		before, _ := owners(t, members)
		after, _ := owners(t, members+1)
		moved := 0
		for i := range tags {
			if g := format.GroupOf(0, fmt.Appendf(nil, "{%d}", i)); before.homeOf(g) != after.homeOf(g) {
				moved++
			}
		}
		if moved > tags/3 {
			t.Errorf("a join to %d members moves %d of %d tags", members, moved, tags)
		}
	}
}

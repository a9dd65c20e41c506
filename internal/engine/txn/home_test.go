package txn

import (
	"fmt"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/ring"
)

func TestGroupsFollowRedisHashTags(t *testing.T) {
	t.Parallel()
	for key, tag := range map[string]string{
		"{a}": "a", "x{a}y": "a", "{a}{b}": "a", "{{a}}": "{a", "}{a}": "a", "plain": "", "{}{a}": "", "{a": "", "a}": "", "": "",
	} {
		want := Group(3)
		if tag != "" {
			want = GroupOf(0, []byte("{"+tag+"}"))
		}
		if got := GroupOf(3, []byte(key)); got != want || tag != "" && got < namespace.Databases {
			t.Errorf("%q is in group %d, want %d", key, got, want)
		}
	}
	if GroupOf(0, []byte("{a}")) == GroupOf(0, []byte("{b}")) || GroupOf(namespace.Internal, []byte("{a}")) != 0 {
		t.Error("tags must differ, and internal keys have none")
	}
}

func TestSeveralGroupsCountAsGroupZero(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		added []Group
		want  Group
	}{{nil, 0}, {[]Group{5}, 5}, {[]Group{5, 5}, 5}, {[]Group{5, 6, 6}, 0}, {[]Group{0, 5}, 0}, {[]Group{5, 0, 5}, 0}} {
		var groups Groups
		for _, g := range c.added {
			groups.Add(g)
		}
		if got := groups.Common(); got != c.want {
			t.Errorf("%v: got %d, want %d", c.added, got, c.want)
		}
	}
}

// owners returns the placement for some members, and the member that each home prefers.
func owners(t *testing.T, members int) (*placement, map[claim.Journal]string) {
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
	for _, j := range p.homes {
		names[j] = r.Members()[r.Owner(headKeys[j])].Name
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
			shares[names[p.homeOf(GroupOf(0, fmt.Appendf(nil, "{%d}", i)))]]++
		}
		for name, share := range shares {
			if len(shares) != members || share > tags*11/10/members {
				t.Errorf("%s is home to %d of %d tags, and %d of %d members to any", name, share, tags, len(shares), members)
			}
		}
		var databases []claim.Journal
		for db := range members {
			databases = append(databases, p.homeOf(Group(db)))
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
			if g := GroupOf(0, fmt.Appendf(nil, "{%d}", i)); before.homeOf(g) != after.homeOf(g) {
				moved++
			}
		}
		if moved > tags/3 {
			t.Errorf("a join to %d members moves %d of %d tags", members, moved, tags)
		}
	}
}

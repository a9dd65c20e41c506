package ringrules

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

const (
	replicas   = 3
	partitions = 256
)

// membersIn returns a member for each letter, which is its zone. A dash is no zone.
func membersIn(zones string) (members []ring.Member) {
	for i, zone := range zones {
		members = append(members, ring.Member{Name: fmt.Sprintf("n%02d", i), Weight: 1, Zone: strings.Trim(string(zone), "-")})
	}
	return members
}

func ringOf(t *testing.T, members []ring.Member) *ring.Ring {
	t.Helper()
	r, err := ring.New(ring.Record{Partitions: partitions, Replicas: replicas, Layout: ring.Grouped, Members: members})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestZonesAreDeferredOnlyWhileTheyOverloadMembers(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ current, wanted, want string }{
		"the first zone":               {"------", "-----a", "------"},
		"the first zone of four nodes": {"----", "---a", "----"},
		"a joiner with the first zone": {"-----", "-----a", "------"},
		"three of many":                {"---------", "------abc", "---------"},
		"a further zone":               {"---aaa", "--baaa", "---aaa"},
		"the last without a zone":      {"---aaa", "-aaaaa", "---aaa"},
		"all have one":                 {"------", "aaaaab", "aaaaab"},
		"a second site":                {"----", "----bbb", "----bbb"},
		"all hold everything":          {"---", "--a", "--a"},
		"three zones beside the rest":  {"-----", "abc--", "abc--"},
		"a fifth zone":                 {"abc---------", "abc---------d", "abc---------d"},
		"an uneven ring stays":         {"-----a", "-----a", "-----a"},
		"an uneven ring improves":      {"----------a", "---------aa", "---------aa"},
		"a zone is renamed":            {"-----a", "-----b", "-----b"},
	} {
		got := EffectiveZones(ringOf(t, membersIn(test.current)), membersIn(test.wanted), replicas)
		if !slices.Equal(got, membersIn(test.want)) {
			t.Errorf("%s: got %v, want %s", name, got, test.want)
		}
	}
}

func TestNoMemberIsOverloadedWhileZonesArriveInAnyOrder(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	for _, zones := range []string{"aaaaaa", "aaabbb", "aabbcc", "aaabbbcccddd", strings.Repeat("abc", 6)} {
		final := membersIn(zones)
		limit := min(partitions-1, 2*partitions*replicas/len(zones))
		for range 10 {
			wanted := membersIn(strings.Repeat("-", len(zones)))
			r := ringOf(t, wanted)
			for _, restarted := range random.Perm(len(zones)) {
				wanted[restarted] = final[restarted]
				if members := EffectiveZones(r, wanted, replicas); !slices.Equal(members, r.Members()) {
					r = ringOf(t, members)
				}
				for at, m := range r.Members() {
					if r.Held(at) > limit {
						t.Fatalf("%s holds %d of %d partitions among %v", m.Name, r.Held(at), partitions, r.Members())
					}
				}
			}
			if !slices.Equal(r.Members(), final) {
				t.Errorf("got %v, want %s", r.Members(), zones)
			}
		}
	}
}

package forecast

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

// allowanceRing has a member for each letter, which is also its storage ID. A capital is the same name with another store.
func allowanceRing(t *testing.T, letters string) *ring.Ring {
	t.Helper()
	record := ring.Record{Partitions: 8, Replicas: 3}
	for _, letter := range letters {
		record.Members = append(record.Members, ring.Member{Name: strings.ToLower(string(letter)), Storage: uint64(letter), Weight: 1})
	}
	r, err := ring.New(record)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestOf(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		from, to string
		member   uint64
		want     Allowance
	}{
		"a member in a leave":                   {"abcd", "abc", 'a', SpareClients},
		"a member in a join":                    {"abc", "abcd", 'a', Headroom},
		"a member in a removal with two joins":  {"abcd", "abcef", 'a', SpareClients},
		"a joining node":                        {"abc", "abcd", 'd', SpareClients},
		"a second node, which all writes need":  {"a", "ab", 'b', SpareClients},
		"one of two nodes that join one member": {"a", "abc", 'b', SpareClients},
		"the third replica":                     {"ab", "abc", 'c', WholeStore},
		"a new disk":                            {"abc", "abC", 'C', WholeStore},
		"a replacement":                         {"abc", "abd", 'd', WholeStore},
	} {
		if got := AllowanceOf(test.member, allowanceRing(t, test.from), allowanceRing(t, test.to)); got != test.want {
			t.Errorf("%s: got allowance %d, want %d", name, got, test.want)
		}
	}
}

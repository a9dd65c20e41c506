package service

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// putsOf returns a Put for each of some keys, which spaces separate. Its value is the key.
func putsOf(db namespace.ID, keys string) (ops []kv.Op) {
	for key := range strings.FieldsSeq(keys) {
		ops = append(ops, kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: db.Key([]byte(key)), Value: []byte(key)}})
	}
	return ops
}

func TestScheduleHasTheFewestTurnsThatKeepTheOrder(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		order Order
		keys  string
		turns []int
		// leads has the indexes of the operations that follow no other.
		leads []int
		start int
	}{
		{AcrossKeys, "a", []int{0}, []int{0}, 1},
		{AcrossKeys, "a a a", []int{0, 0, 0}, []int{0}, 3},
		{AcrossKeys, "a b c", []int{0, 1, 2}, []int{0}, 1},
		{AcrossKeys, "a a b b a", []int{0, 0, 1, 1, 2}, []int{0}, 2},
		{WithinSlot, "a b c", []int{0, 0, 0}, []int{0, 1, 2}, 3},
		{WithinSlot, "a b a b", []int{0, 0, 0, 0}, []int{0, 1}, 4},
		{WithinSlot, "a {a}1 {a}2", []int{0, 1, 2}, []int{0}, 1},
		{WithinSlot, "{a}1 {b}1 {a}2 {b}2 c", []int{0, 0, 1, 1, 0}, []int{0, 1, 4}, 2},
		{WithinSlot, "{a}1 {a}2 b {a}2 {a}1 b", []int{0, 1, 0, 1, 2, 0}, []int{0, 2}, 1},
	} {
		for _, db := range []namespace.ID{0, 3} {
			s := test.order.schedule(putsOf(db, test.keys))
			var leads []int
			for i, isLead := range s.leads {
				if isLead {
					leads = append(leads, i)
				}
			}
			const layout = "turns %v, count %d, leads %v, start %d"
			got := fmt.Sprintf(layout, s.turns, s.count, leads, s.start())
			if want := fmt.Sprintf(layout, test.turns, slices.Max(test.turns)+1, test.leads, test.start); got != want {
				t.Errorf("order %d of %q in database %d: got %s, want %s", test.order, test.keys, db, got, want)
			}
		}
	}
}

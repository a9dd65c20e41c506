package keyhash

import "testing"

func TestRangesPartitionTheSlots(t *testing.T) {
	t.Parallel()
	ids := map[uint64]bool{SlotRange{}.ID(): true}
	for parts := 1; parts <= 100; parts++ {
		next := 0
		var total int64
		for index := range parts {
			r := SlotRange{Index: index, Parts: parts}
			first, last := r.Bounds()
			if first != next || SlotRangeOf(first, parts) != r || SlotRangeOf(last, parts) != r {
				t.Fatalf("%v has the slots %d to %d, and should start at %d", r, first, last, next)
			}
			if ids[r.ID()] {
				t.Fatalf("%v has the ID of another range", r)
			}
			ids[r.ID()] = true
			next = last + 1
			total += r.Share(1234)
		}
		if next != Slots || total != 1234 {
			t.Fatalf("%d ranges have %d slots, and their shares of 1234 add up to %d", parts, next, total)
		}
	}
}

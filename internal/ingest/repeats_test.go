package ingest

import (
	"fmt"
	"testing"
)

func TestRepeatsBeyondTheBoundAreFoundIfTheyAreClose(t *testing.T) {
	t.Parallel()
	const slots = 1024
	r := newRepeats(slots)
	for i := range 20 * slots {
		if r.replaces(fmt.Append(nil, i), fmt.Append(nil, i)) {
			t.Fatalf("key %d is new, but replaces another", i)
		}
	}
	if r.replaces([]byte("late"), []byte("1")) || !r.replaces([]byte("late"), []byte("2")) {
		t.Error("missed a repeat after the bound")
	}
}

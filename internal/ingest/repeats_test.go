package ingest

import (
	"fmt"
	"testing"
)

func TestRepeatsBeyondTheBoundAreFoundIfTheyAreClose(t *testing.T) {
	t.Parallel()
	const most = 1024
	r := NewRepeats()
	r.most = most
	r.mayGrow = func(int) bool { return false }
	for i := range 20 * most {
		if r.Replaces(fmt.Append(nil, i), fmt.Append(nil, i)) {
			t.Fatalf("key %d is new, but replaces another", i)
		}
	}
	if len(r.values) > most {
		t.Errorf("remembers %d keys", len(r.values))
	}
	if r.Replaces([]byte("late"), []byte("1")) || !r.Replaces([]byte("late"), []byte("2")) {
		t.Error("missed a repeat after the bound")
	}
}

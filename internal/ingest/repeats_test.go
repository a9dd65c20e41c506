package ingest

import (
	"fmt"
	"testing"
)

func TestRepeatsBeyondTheBoundAreFoundIfTheyAreClose(t *testing.T) {
	t.Parallel()
	r := NewRepeats(func(int) bool { return false })
	for i := range 5 * repeatStep {
		if r.Replaces(fmt.Append(nil, i), nil) {
			t.Fatalf("key %d is new, but replaces another", i)
		}
		if earlier := i - repeatStep/4; earlier >= 0 && !r.Replaces(fmt.Append(nil, earlier), []byte("other")) {
			t.Fatalf("missed a repeat of key %d after key %d", earlier, i)
		}
	}
	if keys := len(r.recent) + len(r.older); keys > 2*repeatStep {
		t.Errorf("remembers %d keys", keys)
	}
}

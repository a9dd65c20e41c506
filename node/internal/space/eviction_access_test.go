package space

import "testing"

func TestAccessQueueIsBoundedAndHasOneSender(t *testing.T) {
	t.Parallel()
	var q accessQueues
	for i := range maxAccesses + 1 {
		if first := q.add(1, []byte("k")); first != (i == 0) {
			t.Fatalf("access %d starts a sender: %t", i, first)
		}
	}
	if got := len(q.take(1)); got != maxAccesses {
		t.Errorf("queued %d accesses, want %d", got, maxAccesses)
	}
	if q.add(1, nil) || len(q.take(1)) != 1 {
		t.Error("a second sender started while the first was running")
	}
	if len(q.take(1)) != 0 || !q.add(1, nil) {
		t.Error("no sender started after the first had exited")
	}
}

package clientmem

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/work"
)

func TestLedgerLeavesHalfOfThePoolToRequests(t *testing.T) {
	t.Parallel()
	pool := work.Fixed(96 * 8 * leaseStep)
	l := NewLedger(pool)
	for _, use := range []Use{TrackedKeys, Subscriptions} {
		for l.TryAdd(use, leaseStep) {
		}
	}
	keys, subscriptions := l.Held(TrackedKeys), l.Held(Subscriptions)
	if keys != pool.Capacity()/3 || keys+subscriptions != pool.Capacity()/2 || l.Refusals() != 1 {
		t.Errorf("of %d bytes, keys hold %d and subscriptions %d, after %d refusals", pool.Capacity(), keys, subscriptions, l.Refusals())
	}
	if pool.Try(work.Large, pool.Capacity()/2+1) != nil {
		t.Error("the pool was not charged")
	}
	if pool.Try(work.Large, pool.Capacity()/2) == nil {
		t.Error("a request does not get the other half")
	}
	l.Add(TrackedKeys, -keys)
	l.Add(Subscriptions, -subscriptions)
	if used := pool.Stats().Used; used != pool.Capacity()/2 {
		t.Errorf("%d bytes are in use, want only the request's", used)
	}
}

package journal

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// partialOutage is a node of a ring in which only the members s1 to s3 are up.
type partialOutage struct {
	storage.OutageNode
	ring *ring.Ring
}

func (o partialOutage) Ring() *ring.Ring { return o.ring }
func (partialOutage) Members() []string  { return []string{"s1", "s2", "s3"} }

func newPartialOutage(t *testing.T) *storage.OutageDetector {
	return storage.NewOutageDetector(partialOutage{ring: ringtest.New(t, 1, 1, 2, 3, 4, 5)})
}

func TestNewSegmentsAreUniqueAndHaveAQuorum(t *testing.T) {
	t.Parallel()
	store := &storage.Store{Outages: newPartialOutage(t)}
	used := map[string]bool{}
	for _, j := range []*Journal{New(store, 1, &format.Head{Epoch: 1}), New(store, 1, &format.Head{Epoch: 2}), New(store, 2, &format.Head{Epoch: 1})} {
		for range 20 {
			s := j.NewSpan(2 * segmentBytes)
			if got := claim.Marked(s.First); got != j.Number() {
				t.Fatalf("a span is marked with journal %d, want %d", got, j.Number())
			}
			for i := range s.Count {
				key := s.Key(i)
				if up := store.Outages.Known().Available(key); used[string(key)] || !up {
					t.Fatalf("segment %q is used: %t, and has a quorum: %t; want a new one with a quorum", key, used[string(key)], up)
				}
				used[string(key)] = true
			}
		}
	}
}

func TestSpillSendsNothingIfASegmentHasNoQuorum(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	c := e.Journal.Prepare(Record{Items: resultItem(1, 20*segmentBytes)})
	e.Store.Outages = newPartialOutage(t)
	sent := e.stores.failOnce(0)
	if err := c.Spill(t.Context(), e.Store); !errors.Is(err, ErrSegmentsDown) || sent() {
		t.Errorf("Spill = %v, and has sent a write: %t; want ErrSegmentsDown and no write", err, sent())
	}
}

func TestSegmentsOfAFailedSpillBecomeGarbage(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	c := e.Journal.Prepare(Record{Items: resultItem(1, segmentBytes)})
	e.stores.failOnce(0)
	if err := c.Spill(t.Context(), e.Store); !errors.Is(err, errInjected) {
		t.Errorf("Spill = %v, want the error of its first segment", err)
	}
	e.Journal.Abandon(c)
	if !e.Journal.HasSegments() {
		t.Error("HasSegments = false, want true until the garbage is taken")
	}
	if got := len(e.Journal.TakeGarbage()); got != 2 {
		t.Errorf("%d segments are garbage, want 2", got)
	}
}

package journal

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/txn/format"
	"github.com/thunderdb/thunderdb/internal/txn/storage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
)

// fixedNode is a node that has no ring, and does not evict.
type fixedNode struct {
	SpaceNode
	homeNode
}

type homeNode = storage.HomeNode

func (fixedNode) Evicting() evict.Cache { return nil }
func (fixedNode) Ring() *ring.Ring      { return nil }

func TestOtherJournalsLeaveTheLastFreeSpaceToJournalZero(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		journal      claim.Journal
		free, growth int
		want         error
	}{{1, 500, 50, nil}, {1, 150, 50, format.ErrSpans}, {1, 150, 0, nil}, {0, 150, 50, nil}, {0, 90, 50, kv.ErrFull}} {
		e := NewSpaceEstimate(SpaceConfig{Journal: c.journal, Node: fixedNode{}, Homes: &storage.Homes{Node: fixedNode{}}})
		e.last.Store(&measurement{free: c.free, total: 800})
		if got := e.Admit(c.growth, 0, false); !errors.Is(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

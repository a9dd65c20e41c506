package journal

import (
	"context"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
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

// evictingNode has a store that evicts, with 100 free bytes.
type evictingNode struct{ SpaceNode }

func (evictingNode) Evicting() evict.Cache     { return struct{ evict.Cache }{} }
func (evictingNode) Room() (free, total int64) { return 100, 8000 }

func TestAdmitCountsAllGrowthSinceTheMeasurement(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		node                       SpaceNode
		growth, pending, committed int
		shrinks                    bool
		want                       error
	}{
		"it fits twice":                    {node: fixedNode{}, growth: 1000},
		"its batch has grown":              {node: fixedNode{}, growth: 1000, pending: 1, want: kv.ErrFull},
		"earlier commits have grown":       {node: fixedNode{}, growth: 1000, committed: 1, want: kv.ErrFull},
		"it moves a small element":         {node: fixedNode{}, growth: smallGrowth, shrinks: true},
		"it also adds a large element":     {node: fixedNode{}, growth: smallGrowth + 1, shrinks: true, want: kv.ErrFull},
		"plain writes have filled a cache": {node: evictingNode{}, growth: 100, want: format.ErrEvicting},
	} {
		e := NewSpaceEstimate(SpaceConfig{Node: c.node})
		e.last.Store(&measurement{free: 2000, total: 8000})
		e.Grown = c.committed
		if got := e.Admit(c.growth, c.pending, c.shrinks); !errors.Is(got, c.want) {
			t.Errorf("%s: Admit = %v, want %v", name, got, c.want)
		}
	}
}

// unevenMembers are three replicas with different amounts of free space.
type unevenMembers struct {
	SpaceNode
	storage.SenderNode
}

func (unevenMembers) Name() string               { return "" }
func (unevenMembers) Members() []string          { return []string{"n1", "n2", "n3"} }
func (m unevenMembers) Replicas([]byte) []string { return m.Members() }

func (unevenMembers) Send(_ context.Context, name string, _ bool, _ []byte) ([]byte, error) {
	var answer format.Encoder
	answer.Int(map[string]int{"n1": 200, "n2": 0, "n3": 700}[name])
	answer.Int(800)
	return answer, nil
}

func TestFreeSpaceIsWhatAMajorityOfReplicasHas(t *testing.T) {
	t.Parallel()
	e := NewSpaceEstimate(SpaceConfig{Node: unevenMembers{}, Members: &storage.Sender{Node: unevenMembers{}}})
	e.Measure(t.Context(), 0)
	if got := e.last.Load().free; got != 200 {
		t.Errorf("%d bytes are free on replicas with 0, 200 and 700, want 200", got)
	}
}

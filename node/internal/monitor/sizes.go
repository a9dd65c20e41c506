package monitor

import (
	"context"
	"maps"

	"github.com/thunderdb/thunderdb/node/internal/copying"
	"github.com/thunderdb/thunderdb/node/peer"
)

// answerSizes answers [copying.SizesQuestion]. It leaves out the partitions that this node is still receiving.
func (m *Monitor) answerSizes(ctx context.Context, _ peer.Null) (copying.Sizes, error) {
	if err := m.Stall.Stalled(); err != nil {
		return nil, err
	}
	s := m.Self.Keeper.State()
	if s == nil {
		return copying.Sizes{}, nil
	}
	var held []int
	for p := range s.Read.Partitions() {
		if s.Holds(m.Self.ID, p) {
			held = append(held, p)
		}
	}
	sizes := copying.Estimate(ctx, m.Store, m.StoreStats(), held)
	self := s.Read.IndexOf(m.Self.ID)
	maps.DeleteFunc(sizes, func(p int, _ int64) bool { return self < 0 || !s.Read.Holds(p, self) })
	return sizes, nil
}

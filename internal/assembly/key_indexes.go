package assembly

import (
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/membership"
)

// keyOrderCost implements service.Engines.KeyOrderCost.
func (p *Process) keyOrderCost() derived.KeyOrderCost {
	return clusterKeyOrderCost(derived.KeyOrderCostOf(p.store), p.cfg.Node.Name, p.pool.View())
}

// clusterKeyOrderCost takes the cost of this node's store as typical of its kind. It never returns LookupPerKey during an
// upgrade, because release 0.9.0 and earlier cannot continue an unsorted listing in key order.
func clusterKeyOrderCost(cost derived.KeyOrderCost, self string, view *membership.View) derived.KeyOrderCost {
	own, _ := view.Find(self)
	for _, n := range view.Nodes() {
		switch {
		case n.Status == membership.Down:
		case n.Store != own.Store:
			return derived.ScanPerPage
		case n.Software != own.Software, n.Levels.Held:
			cost = min(cost, derived.ReadPerKey)
		}
	}
	return cost
}

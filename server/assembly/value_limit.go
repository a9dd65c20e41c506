package assembly

import (
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service"
)

const mib = 1 << 20

// The range of an automatic value limit, in bytes.
const (
	MinAutomaticValue = 1 * mib
	MaxAutomaticValue = 16 * mib
)

// ValueLimit limits the size of values.
type ValueLimit struct {
	// Max is the largest value that this node can handle, in bytes.
	Max int
	// Automatic lowers the limit to that of the smallest node in the cluster.
	Automatic bool
}

// within lowers the limit to what a store can hold.
func (l ValueLimit) within(store kv.Store) ValueLimit {
	if limited, ok := store.(ability.ValueLimiter); ok {
		l.Max = min(l.Max, limited.MaxValue())
	}
	return l
}

// announce tells the other nodes of the limit.
func (l ValueLimit) announce(meta *membership.NodeMeta) { meta.ValueMiB = uint8(l.Max / mib) }

// valueLimit returns a function that reports the limit in effect. It is cheap enough for every request.
func (p *Process) valueLimit() func() int {
	own := p.cfg.Value.Max
	if !p.cfg.Value.Automatic {
		return func() int { return own }
	}
	type result struct {
		view  *membership.View
		ring  *ring.Ring
		limit int
	}
	var cached atomic.Pointer[result]
	return func() int {
		view := p.pool.View()
		r := p.Node.Ring()
		last := cached.Load()
		if last == nil || last.view != view || last.ring != r {
			last = &result{view: view, ring: r, limit: min(own, clusterValue(view, r))}
			cached.Store(last)
		}
		return last.limit
	}
}

// clusterValue returns the smallest limit of the members and of the nodes that are joining, because any
// of them may have to hold a value. r may be nil. A member that gossip does not know, because it has been
// down since this node started, does not count.
func clusterValue(view *membership.View, r *ring.Ring) int {
	least := MaxAutomaticValue
	for _, n := range view.Nodes() {
		isMember := r != nil && r.Index(n.Name) >= 0
		if isMember || n.Status != membership.Down {
			least = min(least, int(n.ValueMiB)*mib)
		}
	}
	return max(MinAutomaticValue, least)
}

// newSizes returns the record of requests that were refused for their size.
func (p *Process) newSizes(limit func() int) *service.Sizes {
	sizes := &service.Sizes{Logger: p.cfg.Logger.Named("limits")}
	if p.cfg.Value.Automatic {
		sizes.Automatic = limit
	}
	return sizes
}

package server

import (
	"cmp"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// The range of the default value limit. Earlier releases have the lower end.
const leastDefaultValue, mostDefaultValue = 1 * mib, 16 * mib

// defaultValue returns the value limit that a node's memory allows, in whole MiB. It is less than half of
// what check accepts, so that several clients can use it at once. Small nodes have the least headroom.
func (p *memoryPlan) defaultValue(store *Store) int64 {
	if p.Limit == 0 {
		return leastDefaultValue
	}
	most := min(mostDefaultValue, (p.Requests-10*mib)/9)
	switch store.kind() {
	case storeDisk:
	case storeMemory:
		most = min(most, p.Store/16)
	default: // a server sends many values before their size is known
		most = min(most, p.Requests/32)
	}
	return max(leastDefaultValue, most/mib*mib)
}

// ownValue returns the configured value limit, or the default for this node's memory.
func (s *start) ownValue() int { return int(cmp.Or(s.Limits.Value, s.memory.defaultValue(&s.Store))) }

// largestValue returns ownValue, or less if the store cannot hold that.
func (i *instance) largestValue() int {
	if limited, ok := i.store.(interface{ MaxValue() int }); ok {
		return min(i.ownValue(), limited.MaxValue())
	}
	return i.ownValue()
}

// announceValue corrects the limit in gossip once the store is open.
func (i *instance) announceValue() error {
	return i.pool.Update(func(meta *membership.NodeMeta) { meta.ValueMiB = uint8(i.largestValue() / mib) })
}

// clusterValue returns the smallest limit of the members and of the nodes that are joining, because any
// of them may have to hold a value. r may be nil. A member that gossip does not know, because it has been
// down since this node started, counts only if it may run an earlier release.
func clusterValue(self string, view *membership.View, r *ring.Ring) int {
	least := mostDefaultValue
	for _, n := range view.Nodes() {
		if n.Status != membership.Down || r != nil && r.Index(n.Name) >= 0 {
			least = min(least, int(n.ValueMiB)*mib)
		}
	}
	if own, _ := view.Find(self); r != nil && own.Levels.Enabled < feature.LargeValues {
		for _, m := range r.Members() {
			if _, known := view.Find(m.Name); !known {
				return leastDefaultValue
			}
		}
	}
	return max(leastDefaultValue, least)
}

// valueLimit returns a function that reports the limit in effect. It is cheap enough for every request.
func (i *instance) valueLimit() func() int {
	own := i.largestValue()
	if i.Limits.Value != 0 {
		return func() int { return own }
	}
	type state struct {
		view  *membership.View
		ring  *ring.Ring
		limit int
	}
	var cached atomic.Pointer[state]
	return func() int {
		view, r, s := i.pool.View(), i.node.Ring(), cached.Load()
		if s == nil || s.view != view || s.ring != r {
			s = &state{view, r, min(own, clusterValue(i.Name, view, r))}
			cached.Store(s)
		}
		return s.limit
	}
}

func (i *instance) newSizes(limit func() int) *service.Sizes {
	sizes := &service.Sizes{Logger: i.Logger.Named("limits")}
	if i.Limits.Value == 0 {
		sizes.Automatic = limit
	}
	return sizes
}

func sizeMetrics(s *service.Service) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_max_value_bytes", "Value limit in effect on this node."),
		counter("thunderdb_size_refusals_total", "Requests and imported records that this node has refused because they exceed a size limit."),
	}, func() ([]float64, error) {
		refused, _ := s.Sizes.Refusals()
		return []float64{float64(s.MaxValue()), float64(refused)}, nil
	}}
}

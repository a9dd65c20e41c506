package server

import (
	"cmp"

	"github.com/thunderdb/thunderdb/server/assembly"
	"github.com/thunderdb/thunderdb/service"
)

// defaultValue returns the value limit that a node's memory allows, in whole MiB. It is less than half of
// what check accepts, so that several clients can use it at once. Small nodes have the least headroom.
func (p *memoryPlan) defaultValue(store *Store) int64 {
	if p.Limit == 0 {
		return assembly.MinAutomaticValue
	}
	most := min(assembly.MaxAutomaticValue, (p.Requests-10*mib)/9)
	switch store.kind() {
	case storeDisk:
	case storeMemory:
		most = min(most, p.Store/16)
	default: // a server sends many values before their size is known
		most = min(most, p.Requests/32)
	}
	return max(assembly.MinAutomaticValue, most/mib*mib)
}

// ownValue returns the configured value limit, or the default for this node's memory.
func (s *start) ownValue() int { return int(cmp.Or(s.Limits.Value, s.memory.defaultValue(&s.Store))) }

func sizeMetrics(s *service.Service) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_max_value_bytes", "Value limit in effect on this node."),
		counter("thunderdb_size_refusals_total", "Requests and imported records that this node has refused because they exceed a size limit."),
	}, func() ([]float64, error) {
		return []float64{float64(s.MaxValue()), float64(s.Sizes.Refusals())}, nil
	}}
}

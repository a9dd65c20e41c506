package forecast

import (
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/ring"
)

// Store is what a node reports about its space. Sizes are in bytes.
type Store struct {
	// Free and Total are the space for entries. Both are 0 if unknown.
	Free  int64 `json:"free,omitempty"`
	Total int64 `json:"total,omitempty"`
	// Data is the space that its entries take, and Uncompressed what they would take on another medium.
	Data         int64 `json:"data,omitempty"`
	Uncompressed int64 `json:"uncompressed,omitempty"`
	// Received is the part of Data that the rebalance in progress has brought.
	Received int64 `json:"received,omitempty"`
	// Partitions divides Data by partition. If it is nil, they count as equal.
	Partitions []int64 `json:"partitions,omitempty"`

	// These are as in [sizing.Footprint].
	Medium   sizing.Medium `json:"medium,omitempty"`
	Headroom int64         `json:"headroom,omitempty"`
	Overhead int64         `json:"overhead,omitempty"`
	Device   string        `json:"device,omitempty"`

	// Storage is the storage ID. A report under a member's name can be that of a new, empty store.
	Storage uint64 `json:"storage,string"`
	// Evicts means that the store makes space by evicting keys.
	Evicts bool `json:"evicts,omitempty"`
	// MissesWrites means that it is refusing writes for lack of space.
	MissesWrites bool `json:"misses_writes,omitempty"`
	// IgnoreSpace means that its node is to join, or change its weight or zone, even if that does not fit.
	IgnoreSpace bool `json:"ignore_space,omitempty"`
}

// Refine replaces estimates with what the store has measured.
func (s *Store) Refine(measured sizing.Footprint) {
	s.Medium = measured.Medium
	s.Headroom = measured.Headroom
	s.Overhead = measured.Overhead
	s.Device = measured.Device
	servers := int64(max(1, measured.Servers))
	reserve := min(measured.Reserve, s.Free)
	s.Free = (s.Free - reserve) * servers
	s.Total = (s.Total - reserve) * servers
	if measured.Partitions == nil {
		return
	}
	s.Partitions = measured.Partitions
	s.Data = 0
	for _, size := range s.Partitions {
		s.Data += size
	}
}

// Stores holds the reports of the nodes that have answered, by name.
type Stores map[string]Store

// of returns the report of a member's store, or the zero value.
func (s Stores) of(m ring.Member) (Store, bool) {
	store, ok := s[m.Name]
	if !ok || store.Storage != m.Storage {
		return Store{}, false
	}
	return store, true
}

// Assume gives a member's store another capacity, unless that is 0. A store without a report is taken to be empty
// and on the given medium.
func (s Stores) Assume(m ring.Member, capacity int64, medium sizing.Medium) {
	store, ok := s.of(m)
	if !ok {
		store = Store{Storage: m.Storage, Medium: medium}
	}
	if capacity > 0 {
		used := max(store.Data, store.Total-store.Free)
		store.Free = max(0, capacity-used)
		store.Total = capacity
	}
	s[m.Name] = store
}

// available returns how much a transfer may add to the store.
func (s *Store) available(limit Allowance) int64 {
	switch limit {
	case Headroom:
		return s.Free + s.Headroom
	case WholeStore:
		// A store of the same size must be able to replace a full one, despite errors in the estimate.
		const tolerance = 20
		return s.Free + s.Free/tolerance
	default:
		own := min(s.Total, s.Free+s.Data) // Other files may take most of a disk.
		return max(0, s.Free-sizing.KeptForClients(own))
	}
}

// share returns the fraction of the store's data that is in one of its partitions, of which it has held.
func (s *Store) share(partition, held int) float64 {
	if s.Data == 0 {
		return 0
	}
	if partition >= len(s.Partitions) {
		return float64(s.Data-s.Received) / float64(s.Data) / float64(held)
	}
	return float64(s.Partitions[partition]) / float64(s.Data)
}

// mean accumulates an average.
type mean struct{ sum, count float64 }

func (m *mean) add(x float64) {
	m.sum += x
	m.count++
}

func (m *mean) value() float64 { return m.sum / max(1, m.count) }

// partitionSizes estimates the space that each partition of r takes on a medium. It prefers replicas on that
// medium. A partition whose replicas are all silent counts as an average one.
func (s Stores) partitionSizes(r *ring.Ring, medium sizing.Medium) []float64 {
	sizes := make([]float64, r.Partitions())
	var known mean
	var silent []int
	for p := range sizes {
		var same, other mean
		for _, at := range r.Replicas(p) {
			store, ok := s.of(r.Members()[at])
			share := store.share(p, r.Held(at))
			if !ok {
				continue
			}
			switch {
			case store.Medium == medium:
				same.add(share * float64(store.Data))
			case store.Medium == "" || medium == "":
				other.add(share * float64(min(store.Data, store.Uncompressed)))
			default:
				other.add(share * float64(store.Uncompressed))
			}
		}
		switch {
		case same.count > 0:
			sizes[p] = same.value()
		case other.count > 0:
			sizes[p] = other.value()
		default:
			silent = append(silent, p)
			continue
		}
		known.add(sizes[p])
	}
	for _, p := range silent {
		sizes[p] = known.value()
	}
	return sizes
}

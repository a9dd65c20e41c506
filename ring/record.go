package ring

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// MaxPartitions is the largest number of partitions that a ring may have.
const MaxPartitions = 1 << 16

// ErrInvalid is returned by [New] and [Record.Validate] for an invalid record.
var ErrInvalid = errors.New("invalid ring record")

// Member is a node that holds part of the keys.
type Member struct {
	// Name identifies the member. It must be a nonempty UTF-8 string that is unique within the record.
	Name string `json:"name"`
	// Storage is the ID of the member's store. A node that returns under the same name without its data has a
	// new ID, and counts as a different member. Zero means unknown. Other values must be unique within a
	// record.
	Storage uint64 `json:"storage,string"`
	// Weight is the member's share of the partitions relative to the other
	// members' weights. It is at least 1.
	Weight int `json:"weight"`
	// Zone is the member's failure domain, such as a rack. The replicas of a partition are spread across zones.
	// All members with an empty Zone count as one zone.
	Zone string `json:"zone"`
}

// Record describes one version of a ring. Nodes agree on records and exchange them, and each node computes the
// [Ring] locally.
type Record struct {
	// Version is the ring's sequence number in its cluster, starting at 1.
	Version uint64 `json:"version"`
	// Cluster is the cluster ID.
	Cluster string `json:"cluster"`
	// Partitions is the number of slices of the hash space, 1 to
	// [MaxPartitions]. It never changes in the life of a cluster.
	Partitions int `json:"partitions"`
	// Replicas is the replication factor, at least 1. If it exceeds the number of members, every member holds
	// every partition.
	Replicas int `json:"replicas"`
	// Layout chooses the replicas other than the owner.
	Layout Layout `json:"layout,omitempty"`
	// Ungrouped names members of a Grouped ring that are placed as in the Scattered layout. Such
	// a member can join without adding to what its followers hold.
	Ungrouped []string `json:"ungrouped,omitempty"`
	// Members has at least one member. Their order carries no meaning.
	Members []Member `json:"members"`
	// Cache is true if the members' stores may evict entries. It is set when the cluster is bootstrapped, and
	// never changes.
	Cache bool `json:"cache,omitempty"`
	// Removed lists former members, including at least those that appear in older ring versions still in use.
	// None of their storage IDs may appear in Members.
	Removed []Removed `json:"removed,omitempty"`
	// Cancels, if not 0, cancels a rebalance: the versions from Cancels to Version-1 are abandoned. No node has
	// read from them.
	Cancels uint64 `json:"cancels,omitempty"`
}

// Removed identifies a former member by its storage ID.
type Removed struct {
	Storage uint64 `json:"storage,string"`
	// Forgotten is true if the member was removed without first transferring its data to other members.
	Forgotten bool `json:"forgotten,omitempty"`
}

// clone returns a copy that shares no memory with rec.
func (rec Record) clone() Record {
	rec.Members = slices.Clone(rec.Members)
	rec.Ungrouped = slices.Clone(rec.Ungrouped)
	rec.Removed = slices.Clone(rec.Removed)
	return rec
}

// Validate checks that the record describes a valid ring. The error wraps [ErrInvalid] and describes the first
// problem found.
func (rec Record) Validate() error {
	switch {
	case rec.Partitions < 1 || rec.Partitions > MaxPartitions:
		return fmt.Errorf("%w: %d partitions, want 1 to %d", ErrInvalid, rec.Partitions, MaxPartitions)
	case rec.Replicas < 1:
		return fmt.Errorf("%w: %d replicas, want at least 1", ErrInvalid, rec.Replicas)
	case rec.Layout != Scattered && rec.Layout != Grouped:
		return fmt.Errorf("%w: unknown layout %q, which may need a newer version of ThunderDB", ErrInvalid, string(rec.Layout))
	case len(rec.Members) == 0:
		return fmt.Errorf("%w: no members", ErrInvalid)
	case rec.Cancels != 0 && (rec.Cancels == 1 || rec.Cancels >= rec.Version):
		return fmt.Errorf("%w: version %d cannot cancel version %d", ErrInvalid, rec.Version, rec.Cancels)
	}
	if err := rec.validateRemoved(); err != nil {
		return err
	}
	if err := rec.validateUngrouped(); err != nil {
		return err
	}
	return rec.validateMembers()
}

func (rec Record) validateUngrouped() error {
	for _, name := range rec.Ungrouped {
		isMember := slices.ContainsFunc(rec.Members, func(m Member) bool { return m.Name == name })
		if rec.Layout != Grouped || !isMember {
			return fmt.Errorf("%w: %q is listed as ungrouped, but is not a member of a grouped ring", ErrInvalid, name)
		}
	}
	return nil
}

func (rec Record) validateMembers() error {
	seen := make(map[string]bool, len(rec.Members))
	storages := make(map[uint64]bool, len(rec.Members))
	for i, m := range rec.Members {
		switch {
		case m.Name == "":
			return fmt.Errorf("%w: member %d has no name", ErrInvalid, i)
		case !utf8.ValidString(m.Name):
			// JSON encoding replaces invalid bytes, so other nodes would see a different name.
			return fmt.Errorf("%w: member name %q is not UTF-8", ErrInvalid, m.Name)
		case !utf8.ValidString(m.Zone):
			return fmt.Errorf("%w: zone %q of member %q is not UTF-8", ErrInvalid, m.Zone, m.Name)
		case seen[m.Name]:
			return fmt.Errorf("%w: two members named %q", ErrInvalid, m.Name)
		case m.Weight < 1:
			return fmt.Errorf("%w: member %q has weight %d, want at least 1", ErrInvalid, m.Name, m.Weight)
		case m.Storage != 0 && storages[m.Storage]:
			return fmt.Errorf("%w: two members have storage ID %x", ErrInvalid, m.Storage)
		}
		seen[m.Name] = true
		storages[m.Storage] = true
	}
	return nil
}

func (rec Record) validateRemoved() error {
	seen := make(map[uint64]bool, len(rec.Removed))
	for _, gone := range rec.Removed {
		if gone.Storage == 0 || seen[gone.Storage] {
			return fmt.Errorf("%w: removed storage ID %x is zero or listed twice", ErrInvalid, gone.Storage)
		}
		seen[gone.Storage] = true
	}
	for _, m := range rec.Members {
		if seen[m.Storage] {
			return fmt.Errorf("%w: member %q has the removed storage ID %x", ErrInvalid, m.Name, m.Storage)
		}
	}
	return nil
}

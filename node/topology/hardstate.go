package topology

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// hardState is the ring state that a node must persist. Its methods only compute in memory. Keeper.update saves
// and publishes their changes.
type hardState struct {
	Storage  uint64              `json:"storage,string"` // this node's storage ID
	Records  []ring.Record       `json:"records"`        // the live and canceled versions, oldest first
	Read     uint64              `json:"read"`           // the version that reads use
	Progress map[uint64]Progress `json:"numbers"`        // by storage ID, for this node and the members of live versions
	Fence    uint64              `json:"seal"`           // the highest version whose synchronization has begun here
	Vote     acceptor            `json:"vote"`           // the Paxos state for the next version
	// Clean lists the partitions that await deletion: this node held them in a dropped version, and holds them
	// in no live one.
	Clean []int `json:"clean,omitempty"`
	// Merge says that the store has recovered entries that other replicas may lack. They are sent
	// there during the next cleanup, and no partition in Clean is emptied before that.
	Merge bool `json:"merge,omitempty"`
	// Backfill says that the store was rolled back, and has yet to copy the newer entries of the other replicas.
	Backfill bool `json:"backfill,omitempty"`
	// Veto is the cancellation that this node has proposed as the next version, or nil; see veto.go.
	Veto *ring.Record `json:"veto,omitempty"`
}

// lo returns the oldest live version, 0 if none is known.
func (h *hardState) lo() uint64 {
	if len(h.Records) == 0 {
		return 0
	}
	return h.Records[0].Version
}

// hi returns the newest version, 0 if none is known.
func (h *hardState) hi() uint64 {
	if len(h.Records) == 0 {
		return 0
	}
	return h.newest().Version
}

// newest returns the record of the newest version. Records must not be empty.
func (h *hardState) newest() *ring.Record { return &h.Records[len(h.Records)-1] }

// own returns the progress of this node.
func (h *hardState) own() Progress { return h.Progress[h.Storage] }

// clone returns a copy that can be modified. The contents of the records are shared, because they are
// immutable.
func (h *hardState) clone() *hardState {
	out := *h
	out.Records = slices.Clone(h.Records)
	out.Progress = maps.Clone(h.Progress)
	if out.Progress == nil {
		out.Progress = map[uint64]Progress{}
	}
	out.Clean = slices.Clone(h.Clean)
	return &out
}

// equal reports whether two hard states are equal. One must be derived from the other, because records are
// compared only by version number or pointer.
func (h *hardState) equal(o *hardState) bool {
	return h.equalIgnoringPeers(o) && maps.Equal(h.Progress, o.Progress)
}

// equalIgnoringPeers reports whether two hard states differ at most in the progress of other nodes. Such a
// change need not be saved, because those nodes send their progress again.
func (h *hardState) equalIgnoringPeers(o *hardState) bool {
	return h.sameVersions(o) && h.Read == o.Read && h.Fence == o.Fence && h.Vote == o.Vote &&
		h.own() == o.own() && slices.Equal(h.Clean, o.Clean) && h.Merge == o.Merge && h.Backfill == o.Backfill && h.Veto == o.Veto
}

// sameVersions reports whether the same versions are live.
func (h *hardState) sameVersions(o *hardState) bool { return h.lo() == o.lo() && h.hi() == o.hi() }

// merge adds the records and progress received from another node. It returns ErrSetBack if they show that this
// node's store was rolled back. It also fails if the two nodes cannot be in the same cluster. After an error, h
// may be partly modified.
func (h *hardState) merge(in *Knowledge) error {
	records, err := h.recordsOf(in)
	if err != nil {
		return err
	}
	// Skip the checks in the common case, in which the message neither adds nor drops a version.
	if len(records) > 0 && (len(in.Records)+len(in.Deltas) > 0 || in.version() > h.hi() || records[0].Version > h.lo()) {
		if err := check(records); err != nil {
			return err
		}
		if err := h.mergeRecords(records); err != nil {
			return err
		}
	}
	if r := h.record(in.version()); r != nil { // otherwise the runs are older than every live version
		if err := h.mergeRuns(in.Runs, r.Members); err != nil {
			return err
		}
	}
	return h.mergeProgress(in.Progress)
}

func (h *hardState) mergeRecords(records []ring.Record) error {
	first := records[0].Version
	last := records[len(records)-1]
	if len(h.Records) > 0 {
		for _, r := range records {
			if mine := h.record(r.Version); mine != nil && !sameRecord(mine, &r) {
				return fmt.Errorf("two different rings have version %d, of clusters %s and %s", r.Version, mine.Cluster, r.Cluster)
			}
		}
		older := h.newest()
		newer := &last
		if older.Version > newer.Version {
			older, newer = newer, older
		}
		if !follows(older.Cluster, newer.Cluster) {
			return fmt.Errorf("ring of cluster %s offered to a node of cluster %s", last.Cluster, h.newest().Cluster)
		}
		if h.isForceRemovedBy(records) {
			return fmt.Errorf("cluster %s has become %s without this node", h.newest().Cluster, last.Cluster)
		}
		if h.missed(records) {
			return fmt.Errorf("%w: it knows ring %d, and all members are done with %d", ErrSetBack, h.hi(), first)
		}
	}
	if first > h.hi()+1 || h.hi() == 0 {
		// There is a gap before the received records. Only a node that is in no live version can miss versions,
		// so it is safe to start over from these.
		h.Records = slices.Clone(records)
	}
	for _, r := range records {
		if r.Version == h.hi()+1 {
			h.Records = append(h.Records, r)
		}
	}
	// If the sender has dropped a version, all members are done with it, so this node can drop it too.
	h.drop(first)
	if h.Vote.Version <= h.hi() {
		h.Vote = acceptor{}
	}
	if h.Veto != nil && h.Veto.Version <= h.hi() {
		h.Veto = nil
	}
	return nil
}

// drop discards the records older than version, but always keeps the newest. It also discards the progress of
// other nodes that are no longer in any live version.
func (h *hardState) drop(version uint64) {
	for len(h.Records) > 1 && h.lo() < version {
		h.Records = h.Records[1:]
	}
	h.Read = max(h.Read, h.lo())
	keep := map[uint64]bool{h.Storage: true}
	for m := range h.members(h.hi()) {
		keep[m.Storage] = true
	}
	maps.DeleteFunc(h.Progress, func(storage uint64, _ Progress) bool { return !keep[storage] })
}

func (h *hardState) mergeProgress(in map[uint64]Progress) error {
	for storage, p := range in {
		if _, known := h.Progress[storage]; known || storage == h.Storage || h.isMember(storage) {
			if err := h.mergeMember(storage, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// mergeMember merges the progress of this node, or of a member of a live version.
func (h *hardState) mergeMember(storage uint64, p Progress) error {
	mine := h.Progress[storage]
	merged := mine.merge(p)
	if merged == mine {
		return nil
	}
	if storage == h.Storage {
		return fmt.Errorf("%w: %+v, not %+v", ErrSetBack, merged, mine)
	}
	h.Progress[storage] = merged
	return nil
}

// record returns the record of a live or canceled version, or nil.
func (h *hardState) record(version uint64) *ring.Record {
	if version < h.lo() || version > h.hi() || h.hi() == 0 {
		return nil
	}
	return &h.Records[version-h.lo()]
}

// isMember reports whether a storage ID belongs to a member of a live version.
func (h *hardState) isMember(storage uint64) bool {
	return slices.ContainsFunc(h.Records, func(r ring.Record) bool { return ringrules.HasMember(&r, storage) && !h.isCancelled(r.Version) })
}

// takesPart reports whether this node takes part in rebalances: it is in a live version, and has not been
// forgotten.
func (h *hardState) takesPart() bool {
	_, forgotten := h.removed(h.Storage)
	return !forgotten && h.isMember(h.Storage)
}

// check returns an error unless the records are valid, consecutive versions of one cluster with the same
// partition count, and every member has a storage ID.
func check(records []ring.Record) error {
	for i := range records {
		r := &records[i]
		if err := r.Validate(); err != nil {
			return fmt.Errorf("ring record %d: %w", r.Version, err)
		}
		switch {
		case r.Version == 0 || r.Cluster == "":
			return errors.New("a ring record without a version or a cluster")
		case ringrules.HasMember(r, 0):
			return fmt.Errorf("ring record %d has a member without a storage ID", r.Version)
		case i == 0:
			continue
		}
		before := &records[i-1]
		if r.Version != before.Version+1 || r.Partitions != before.Partitions || !follows(before.Cluster, r.Cluster) {
			return fmt.Errorf("ring record %d of cluster %s with %d partitions cannot follow %d of %s with %d",
				r.Version, r.Cluster, r.Partitions, before.Version, before.Cluster, before.Partitions)
		}
	}
	return nil
}

// checkPartitions returns an error if the ring's partition count differs from want, the count of this node's
// store.
func (h *hardState) checkPartitions(want int) error {
	if h.hi() == 0 || h.newest().Partitions == want {
		return nil
	}
	return fmt.Errorf("the ring of cluster %s has %d partitions, but this node's store has %d",
		h.newest().Cluster, h.newest().Partitions, want)
}

func sameRecord(a, b *ring.Record) bool {
	return a.Version == b.Version && a.Cluster == b.Cluster && a.Partitions == b.Partitions &&
		a.Replicas == b.Replicas && a.Layout == b.Layout && a.Cache == b.Cache && a.Cancels == b.Cancels &&
		slices.Equal(a.Ungrouped, b.Ungrouped) && slices.Equal(a.Members, b.Members) && slices.Equal(a.Removed, b.Removed)
}

package topology

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// hardState is all that a node knows of ring versions and must not forget. Its methods are
// pure functions. Keeper.update saves and publishes what they change.
type hardState struct {
	Storage  uint64              `json:"storage,string"` // whose it is
	Records  []ring.Record       `json:"records"`        // of the live and cancelled versions, in order
	Read     uint64              `json:"read"`           // the version that reads use
	Progress map[uint64]Progress `json:"numbers"`        // of this node, and of members of live versions
	Fence    uint64              `json:"seal"`           // the highest version that was compared for here
	Vote     acceptor            `json:"vote"`           // on the version after the newest
	// Clean is the partitions that this node held under a dropped version, holds
	// under none that is live, and has not deleted yet.
	Clean []int `json:"clean,omitempty"`
	// Merge says that the store has recovered entries that other replicas may lack. They are sent
	// there during the next cleanup, and no partition in Clean is emptied before that.
	Merge bool `json:"merge,omitempty"`
	// Backfill says that the store was rolled back, and has yet to copy the newer entries of the other replicas.
	// Earlier releases ignore it.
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

// newest returns the record of the newest version, of which there is one.
func (h *hardState) newest() *ring.Record { return &h.Records[len(h.Records)-1] }

// own returns the progress of this node.
func (h *hardState) own() Progress { return h.Progress[h.Storage] }

// clone returns a copy to be changed. Records are shared: they never change.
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

// equal reports whether two hard states say the same. One was made from the other.
func (h *hardState) equal(o *hardState) bool {
	return h.sameButOthers(o) && maps.Equal(h.Progress, o.Progress)
}

// sameButOthers is equal, whatever they say of the progress of other nodes. That alone need not
// be saved: those who have made it tell it again.
func (h *hardState) sameButOthers(o *hardState) bool {
	return h.sameVersions(o) && h.Read == o.Read && h.Fence == o.Fence && h.Vote == o.Vote &&
		h.own() == o.own() && slices.Equal(h.Clean, o.Clean) && h.Merge == o.Merge && h.Backfill == o.Backfill && h.Veto == o.Veto
}

// sameVersions reports whether the same versions are live.
func (h *hardState) sameVersions(o *hardState) bool { return h.lo() == o.lo() && h.hi() == o.hi() }

// merge adds what another node knows. The error is ErrSetBack if that node remembers more of
// this one than it does itself. There is an error, too, if the two cannot belong to one
// cluster. After an error h may be changed in part.
func (h *hardState) merge(in *Knowledge) error {
	records, err := h.recordsOf(in)
	if err != nil {
		return err
	}
	// Most messages only name versions that are live here, and drop none.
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
	first, last := records[0].Version, records[len(records)-1]
	if len(h.Records) > 0 {
		for _, r := range records {
			if mine := h.record(r.Version); mine != nil && !sameRecord(mine, &r) {
				return fmt.Errorf("two different rings have version %d, of clusters %s and %s", r.Version, mine.Cluster, r.Cluster)
			}
		}
		older, newer := h.newest(), &last
		if older.Version > newer.Version {
			older, newer = newer, older
		}
		if !follows(older.Cluster, newer.Cluster) {
			return fmt.Errorf("ring of cluster %s offered to a node of cluster %s", last.Cluster, h.newest().Cluster)
		}
		if h.givenUp(records) {
			return fmt.Errorf("cluster %s has become %s without this node", h.newest().Cluster, last.Cluster)
		}
		if h.missed(records) {
			return fmt.Errorf("%w: it knows ring %d, and all members are done with %d", ErrSetBack, h.hi(), first)
		}
	}
	if first > h.hi()+1 || h.hi() == 0 {
		// Only who is a member of no live version can have missed any.
		h.Records = slices.Clone(records)
	}
	for _, r := range records {
		if r.Version == h.hi()+1 {
			h.Records = append(h.Records, r)
		}
	}
	// That another node has dropped a version says that all were done with it.
	h.drop(first)
	if h.Vote.Version <= h.hi() {
		h.Vote = acceptor{}
	}
	if h.Veto != nil && h.Veto.Version <= h.hi() {
		h.Veto = nil
	}
	return nil
}

// drop makes a version the oldest live one, if it is known. It also drops the progress of
// nodes that are members of no live version any more.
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
	switch merged := mine.merge(p); {
	case merged == mine:
	case storage == h.Storage:
		return fmt.Errorf("%w: %+v, not %+v", ErrSetBack, merged, mine)
	default:
		h.Progress[storage] = merged
	}
	return nil
}

// record returns the record of a live or cancelled version, or nil.
func (h *hardState) record(version uint64) *ring.Record {
	if version < h.lo() || version > h.hi() || h.hi() == 0 {
		return nil
	}
	return &h.Records[version-h.lo()]
}

// isMember reports whether a storage identity is a member of a live version.
func (h *hardState) isMember(storage uint64) bool {
	return slices.ContainsFunc(h.Records, func(r ring.Record) bool { return ringrules.HasMember(&r, storage) && !h.isCancelled(r.Version) })
}

// takesPart reports whether this node has progress to report.
func (h *hardState) takesPart() bool {
	_, forgotten := h.removed(h.Storage)
	return !forgotten && h.isMember(h.Storage)
}

// check returns an error unless records are consecutive versions of one cluster with one
// number of partitions, and the stores of all members are known.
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

// checkPartitions returns an error unless the ring has as many partitions as this node's
// store is made for.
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

package replica

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// EntryOverhead is the approximate encoded size of an entry in bytes, excluding its key and value.
const EntryOverhead = 40

// pageSize measures entries in bytes.
type pageSize struct {
	sent   int
	listed int // It also counts the values that another replica sends.
}

func (s pageSize) plus(other pageSize) pageSize {
	return pageSize{sent: s.sent + other.sent, listed: s.listed + other.listed}
}

func (s pageSize) minus(other pageSize) pageSize {
	return pageSize{sent: s.sent - other.sent, listed: s.listed - other.listed}
}

func (s pageSize) exceeds(limit pageSize) bool { return s.sent > limit.sent || s.listed > limit.listed }

func (s pageSize) reaches(limit pageSize) bool {
	return s.sent >= limit.sent || s.listed >= limit.listed
}

// pageValues says which values a page has, and how large it may be.
type pageValues struct {
	requested bool
	limit     pageSize
	// The page omits the values of the partitions that one of senders holds in ring. Both may be nil.
	ring    *ring.Ring
	senders derived.MemberSet
}

// pageValuesOf applies a request's [derived.ValuesHint], if that refers to the members of read. read may be nil.
func pageValuesOf(req *peer.ScanRequest, read *ring.Ring) pageValues {
	v := pageValues{requested: req.Values, limit: pageSize{sent: req.Bytes, listed: req.Bytes}}
	hint, hasHint := derived.ParseValuesHint(req.Prefix)
	isSameRing := read != nil && read.Version() == req.Read
	if hasHint && isSameRing && len(req.Ranges) > 0 {
		v.limit.listed = min(hint.ListedBytes, peer.MaxPage)
		v.ring = read
		v.senders = hint.Senders
	}
	return v
}

// sends reports whether the page has the values of a partition.
func (v *pageValues) sends(partition int) bool {
	if !v.requested || v.ring == nil {
		return v.requested
	}
	return !slices.ContainsFunc(v.ring.Replicas(partition), v.senders.Has)
}

// sizeOf measures an entry whose value has valueSize bytes.
func (v *pageValues) sizeOf(partition int, key []byte, valueSize int) pageSize {
	size := pageSize{sent: len(key) + EntryOverhead, listed: len(key) + EntryOverhead}
	if v.requested {
		size.listed += valueSize
	}
	if v.sends(partition) {
		size.sent += valueSize
	}
	return size
}

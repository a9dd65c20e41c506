package recent

import (
	"context"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// Buckets is a set of the buckets of a partition. Bucket i is bit 1<<i.
type Buckets uint16

// AllBuckets is the whole partition.
const AllBuckets Buckets = 1<<derived.Buckets - 1

// Has reports whether the bucket of a key is in the set.
func (b Buckets) Has(key []byte) bool {
	return b == AllBuckets || b&(1<<derived.BucketOf(xxhash.Sum64(key))) != 0
}

// Len returns the number of buckets in the set.
func (b Buckets) Len() int { return bits.OnesCount16(uint16(b)) }

// AskFunc sends a request to [Source.Answer] of another replica.
type AskFunc func(context.Context, Request) (Reply, error)

// Request is a message of the peer protocol. One of its fields is set.
type Request struct {
	Probes []probe      `json:"probes,omitempty"`
	Turn   *turnRequest `json:"turn,omitempty"`
	List   *listRequest `json:"list,omitempty"`
}

// Reply answers a [Request].
type Reply struct {
	// Samples answers at least the first probe, and then others in order.
	Samples []sample `json:"samples,omitempty"`
	// Granted answers a turnRequest.
	Granted bool `json:"granted,omitempty"`
	// Page and Next answer a listRequest.
	Page []head `json:"page,omitempty"`
	Next []byte `json:"next,omitempty"`
}

// probe asks for a partition's digest, for its entries in Buckets from the Version.Time Since on, and for those of Keys.
type probe struct {
	Partition int     `json:"partition"`
	Buckets   Buckets `json:"buckets"`
	Since     uint64  `json:"since,omitempty"`
	// Limit bounds the recent entries that are read, in any bucket. With 0, the index is not used.
	Limit int      `json:"limit,omitempty"`
	Keys  [][]byte `json:"keys,omitempty"`
}

// sample answers a probe.
type sample struct {
	listing
	// Digest is nil if the replica has no usable summary of the partition.
	Digest *[derived.Buckets]uint64 `json:"digest,omitempty"`
	// Heads is sorted by key. It is empty after an overflow.
	Heads []head `json:"heads,omitempty"`
}

// listing describes one reading of the index.
type listing struct {
	// Read counts the entries that were read.
	Read int `json:"read,omitempty"`
	// Overflow says that there are more than the probe allows.
	Overflow bool `json:"overflow,omitempty"`
	// Exhausted says that the index has no older entries.
	Exhausted bool `json:"exhausted,omitempty"`
}

// turnRequest takes or releases the turn to walk a partition.
type turnRequest struct {
	Partition int    `json:"partition"`
	Owner     uint64 `json:"owner"`
	Release   bool   `json:"release,omitempty"`
}

// listRequest asks for the part of a page of a walk that is in Buckets.
type listRequest struct {
	Partition int     `json:"partition"`
	Buckets   Buckets `json:"buckets"`
	From      []byte  `json:"from,omitempty"`
}

// head is an entry without its value.
type head struct {
	Key     []byte `json:"k"`
	Time    uint64 `json:"t"`
	Node    uint64 `json:"n"`
	Expires int64  `json:"e,omitempty"`
	Deleted bool   `json:"d,omitempty"`
	// Flushed says that the entry is still part of the digest, but must not be copied.
	Flushed bool `json:"f,omitempty"`
}

func headOf(e *kv.Entry) head {
	return head{Key: e.Key, Time: e.Version.Time, Node: e.Version.Node, Expires: e.Expires, Deleted: e.Deleted}
}

func (h *head) version() kv.Version { return kv.Version{Time: h.Time, Node: h.Node} }

// entriesIn returns the entries that a walk of some buckets would list.
func entriesIn(set Buckets, heads []head) []kv.Entry {
	var entries []kv.Entry
	for _, h := range heads {
		if set.Has(h.Key) && !h.Flushed {
			entries = append(entries, kv.Entry{Key: h.Key, Version: h.version(), Expires: h.Expires, Deleted: h.Deleted})
		}
	}
	return entries
}

// partitions returns the partitions that a request names.
func (r *Request) partitions() []int {
	var named []int
	for i := range r.Probes {
		named = append(named, r.Probes[i].Partition)
	}
	if r.Turn != nil {
		named = append(named, r.Turn.Partition)
	}
	if r.List != nil {
		named = append(named, r.List.Partition)
	}
	return named
}

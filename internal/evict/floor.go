package evict

import (
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/kv"
)

const sliceBits = 3

// Slices is the number of floors per partition. It is part of the peer protocol.
const Slices = 1 << sliceBits

// Floors are a partition's floors, as Version.Time. 0 means that nothing was evicted.
type Floors [Slices]uint64

// Slice returns the index of a key's floor within its partition.
func Slice(key []byte) int { return int(xxhash.Sum64(key) >> (64 - sliceBits)) }

// Floor encodes a floor and its store's scope as a version, which is newer than every write with
// that timestamp. It is the zero Version if nothing was evicted.
func Floor(time uint64, scope Scope) kv.Version {
	if time == 0 {
		return kv.Version{}
	}
	return kv.Version{Time: time, Node: math.MaxUint64 - uint64(scope)}
}

// IsFloor reports whether v was made by [Floor].
func IsFloor(v kv.Version) bool { return v.Node >= math.MaxUint64-uint64(AllKeys) }

// ScopeOf returns the scope in a version made by [Floor].
func ScopeOf(floor kv.Version) Scope { return Scope(math.MaxUint64 - floor.Node) }

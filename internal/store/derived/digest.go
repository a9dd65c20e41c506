package derived

import "github.com/thunderdb/thunderdb/kv"

// Digests are stored, and compared between nodes, so these functions must never change.

// Buckets is how many parts of a partition have their own digest.
const Buckets = 16

// BucketOf returns the bucket of a key with this xxhash64. The keys of a partition share the low bits of their
// hashes, so the hash is mixed first.
func BucketOf(hash uint64) int { return int(mix(hash) >> 60) }

// DigestShare returns what an entry adds to its bucket, modulo 2^64. It is 0 for the zero version.
func DigestShare(hash uint64, version kv.Version) uint64 {
	if version.IsZero() {
		return 0
	}
	return mix(mix(mix(hash)+version.Time) + version.Node)
}

// mix is a bijection in which each bit of the result depends on every bit of x: the increment and the finalizer of
// SplitMix64 (Steele, Lea and Flood, 2014; constants by Stafford, mix 13).
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

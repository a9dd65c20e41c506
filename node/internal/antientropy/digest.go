package antientropy

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recent"
)

// Nodes compare digests with each other, so their definition is part of the peer protocol:
//
//   - An entry's share is a 64-bit mix of its key's xxhash64 and its version. The value is omitted, because a
//     version identifies a single write. The Deleted flag is omitted, so that an expired entry matches the
//     tombstone that it becomes, which has the same version.
//   - The exception is a tombstone whose expiry time is still in the future, because a clock was wrong. Its
//     Version.Node is inverted, so that it differs from the live entry.
//   - A key's hash determines its bucket.
//   - A bucket's checksum is the sum of its entries' shares, modulo 2^64. The order of writes therefore does
//     not matter, and subtracting a share removes an entry.
//
// Two replicas that differ have equal checksums with a probability of 2^-64.

// Buckets is the number of hash buckets in a partition. Each has its own checksum.
const Buckets = 16

// Digest is a fingerprint of the keys and versions in one partition of a replica, including tombstones. The
// zero value is the digest of an empty partition.
type Digest struct {
	Root    uint64 // the sum of Buckets; any other value marks the digest as unknown
	Buckets [Buckets]uint64
}

// Unknown returns the digest for a partition whose contents are not known. It matches no digest, not even
// itself; see [Digest.Alike]. No real digest equals it, because its Root is not the sum of its buckets.
func Unknown() Digest { return Digest{Root: 1} }

// Known reports whether d describes a partition's contents, rather than being [Unknown].
func (d *Digest) Known() bool { return d.Root == sum(&d.Buckets) }

// Empty reports whether d describes an empty partition.
func (d *Digest) Empty() bool { return *d == Digest{} }

// Alike reports whether d and o are known and equal, which means that the two replicas were in sync.
func (d *Digest) Alike(o *Digest) bool { return d.Known() && *d == *o }

// differing returns the buckets in which two digests differ.
func differing(d, o *Digest) recent.Buckets {
	if !d.Known() || !o.Known() {
		return recent.AllBuckets
	}
	var set recent.Buckets
	for i := range d.Buckets {
		if d.Buckets[i] != o.Buckets[i] {
			set |= 1 << i
		}
	}
	return set
}

// digestText is the size in bytes of a serialized digest, before base64 encoding.
const digestText = 8 * Buckets

// MarshalText returns the digest as base64 text, which is empty for an empty
// partition and "?" for one that is unknown.
func (d Digest) MarshalText() ([]byte, error) {
	switch {
	case !d.Known():
		return []byte("?"), nil
	case d.Empty():
		return []byte{}, nil
	}
	raw := make([]byte, 0, digestText)
	for _, b := range d.Buckets {
		raw = binary.BigEndian.AppendUint64(raw, b)
	}
	return base64.RawStdEncoding.AppendEncode(nil, raw), nil
}

// UnmarshalText is the inverse of [Digest.MarshalText].
func (d *Digest) UnmarshalText(text []byte) error {
	switch string(text) {
	case "?":
		*d = Unknown()
		return nil
	case "":
		*d = Digest{}
		return nil
	}
	raw, err := base64.RawStdEncoding.AppendDecode(make([]byte, 0, digestText), text)
	if err != nil {
		return fmt.Errorf("read a digest: %w", err)
	}
	if len(raw) != digestText {
		return fmt.Errorf("read a digest: it has %d bytes, want %d", len(raw), digestText)
	}
	for i := range d.Buckets {
		d.Buckets[i] = binary.BigEndian.Uint64(raw[8*i:])
	}
	d.Root = sum(&d.Buckets)
	return nil
}

func sum(buckets *[Buckets]uint64) uint64 {
	var total uint64
	for _, b := range buckets {
		total += b
	}
	return total
}

// endedEarly reports whether e is the tombstone of an entry that was expired prematurely, because of a wrong
// clock. Replicas that still have the value restore it.
func endedEarly(e *kv.Entry, now int64) bool { return e.Deleted && e.Expires > now }

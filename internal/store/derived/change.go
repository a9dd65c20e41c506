package derived

import (
	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Head is what a summary needs to know about an entry. The zero value stands for no entry.
type Head struct {
	// Entry may lack its value, whose size is ValueBytes.
	Entry      *kv.Entry
	ValueBytes int
	// Timed is set for a claim and for a hash with field TTLs. A node must find these after it starts.
	Timed bool
}

// HeadOf returns the head of an entry that has its value.
func HeadOf(e *kv.Entry, timed bool) Head {
	return Head{Entry: e, ValueBytes: len(e.Value), Timed: timed}
}

// Change is what one write adds to the fields of a [Summary].
type Change struct {
	Digest uint64
	Bytes  int64
	Ended  int64
	Bucket uint8
	Counts
	// Database and KeyHash matter only if Counts is not zero.
	Database namespace.ID
	KeyHash  uint32
}

// Counts is the part of a change that is zero for a plain overwrite. Each field is -1, 0 or 1.
type Counts struct{ Entries, Keys, Expiring, Timed, Claims int8 }

// ChangeOf returns the change by which now replaces old under a key.
func ChangeOf(key []byte, old, now Head) Change {
	hash := xxhash.Sum64(key)
	c := Change{Bucket: uint8(BucketOf(hash)), Database: namespace.Of(key), KeyHash: uint32(hash >> 32)}
	if old.Entry != nil {
		c.Digest -= DigestShare(hash, old.Entry.Version)
		c.count(key, old, -1)
	}
	if now.Entry != nil {
		c.Digest += DigestShare(hash, now.Entry.Version)
		c.count(key, now, 1)
		if now.Entry.Deleted {
			c.Ended = now.Entry.Expires
		}
	}
	return c
}

func (c *Change) count(key []byte, h Head, sign int8) {
	c.Entries += sign
	if h.Entry.Deleted {
		return
	}
	c.Keys += sign
	c.Bytes += int64(sign) * int64(len(key)+h.ValueBytes)
	if h.Entry.Expires != 0 {
		c.Expiring += sign
	}
	if h.Timed {
		c.Timed += sign
	}
	if claim.Is(h.Entry) {
		c.Claims += sign
	}
}

package collection

import (
	"encoding/binary"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// This file has the field TTLs of hashes. expiry_tree.go has their B+tree.

const (
	// MaxExpiry is the largest Element.Expires, as in Redis.
	MaxExpiry = 1<<48 - 1
	timeBytes = 8
)

// expiryRange describes the field TTLs of a hash, in Unix milliseconds.
type expiryRange struct {
	first int64 // when the first field expires; 0 if none does
	last  int64 // when the last field expires; 0 if some field never does
}

func hasTTL(e Element) bool { return e.Expires != 0 }

func timeAt(data []byte) int64 { return int64(binary.BigEndian.Uint64(data)) }

func appendTime(dst []byte, at int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(at)) }

// HasFieldTTLs reports whether an entry is a hash in one of the formats with field TTLs.
func HasFieldTTLs(e *kv.Entry) bool { return keyExpiryOffset(e) > 0 }

// keyExpiryOffset returns where a hash with field TTLs stores the expiry of its key, and 0 for other entries.
func keyExpiryOffset(e *kv.Entry) int {
	if e.ContentType != contentTypes[Hash] || len(e.Value) == 0 {
		return 0
	}
	switch {
	case e.Value[0] == formatExpiring:
		if _, n := binary.Uvarint(e.Value[1:]); n > 0 && 1+n+timeBytes <= len(e.Value) {
			return 1 + n
		}
	case IsStub(e.Value) && len(e.Value) == expiringStubSize:
		return expiringStubSize - timeBytes
	}
	return 0
}

// KeyExpiry returns the expiry time that was set on an entry's key, or 0. It differs from Expires only
// for a hash whose last field expires earlier.
func KeyExpiry(e *kv.Entry) int64 {
	if at := keyExpiryOffset(e); at > 0 {
		return timeAt(e.Value[at:])
	}
	return e.Expires
}

// SetKeyExpiry sets the expiry time of an entry's key, where 0 means never. It must follow any change to
// the Value of a hash. A hash's Expires is no later than that of its last field, so that it disappears
// then for every reader of entries. The bytes of the old Value are not modified.
func SetKeyExpiry(e *kv.Entry, expires int64) {
	e.Expires = expires
	at := keyExpiryOffset(e)
	if at == 0 {
		return
	}
	if timeAt(e.Value[at:]) != expires {
		e.Value = slices.Concat(e.Value[:at], appendTime(nil, expires), e.Value[at+timeBytes:])
	}
	if last := rangeOf(e.Value).last; last != 0 && (expires == 0 || last < expires) {
		e.Expires = last
	}
}

// FirstFieldExpiry returns when the first field of an entry expires, or 0. It reads no page.
func FirstFieldExpiry(e *kv.Entry) int64 {
	if !HasFieldTTLs(e) {
		return 0
	}
	return rangeOf(e.Value).first
}

// rangeOf returns the range of a stored hash with field TTLs. It is zero if the hash is damaged.
func rangeOf(value []byte) expiryRange {
	if IsStub(value) {
		times := value[stubHeader+2*stubRoot:]
		return expiryRange{timeAt(times), timeAt(times[timeBytes:])}
	}
	c, _ := Open(Hash, value) // empty after an error
	return c.inlineRange()
}

func (c *Collection) inlineRange() (r expiryRange) {
	permanent := false
	for _, e := range c.All() {
		permanent = permanent || !hasTTL(e)
		if hasTTL(e) && (r.first == 0 || e.Expires < r.first) {
			r.first = e.Expires
		}
		r.last = max(r.last, e.Expires)
	}
	if permanent {
		r.last = 0
	}
	return r
}

// DropExpired removes the expired fields from the Value of an inline hash, and reports whether any field
// remains. It leaves other entries unchanged.
func DropExpired(e *kv.Entry, now int64) (remains bool) {
	if !HasFieldTTLs(e) {
		return true
	}
	c, err := Open(Hash, e.Value)
	if err == nil && c.Expire(now) > 0 && c.count > 0 {
		e.Value = c.data
	}
	return err != nil || c.count > 0 // the caller's own decoding reports damage
}

// HasTTLs reports whether the collection is a hash in which a field may have a TTL.
func (c *Collection) HasTTLs() bool {
	return c.typ == expiringHash || (c.tree != nil && c.tree.expiries.root.count > 0)
}

// Expire hides the fields that have expired at now, in Unix milliseconds, and returns their number. It
// may be called once, and does not count as a change.
//
// An inline hash is saved without those fields. One in pages keeps them until [Collection.Reclaim], so that
// no call takes time in proportion to their number unless it iterates. Meanwhile At, Splice and DeleteAt
// must not be used.
func (c *Collection) Expire(now int64) (expired int) {
	if c.tree != nil {
		expired = c.tree.expire(now)
		c.count -= expired
		return expired
	}
	var indexes []int
	for i, e := range c.All() {
		if hasTTL(e) && e.Expires <= now {
			indexes = append(indexes, i)
		}
	}
	changed := c.changed
	c.DeleteAt(indexes...)
	c.changed = changed
	return len(indexes)
}

// Reclaim makes Save remove fields that Expire has hidden, and returns how many are left. limit applies to
// a hash in pages.
func (c *Collection) Reclaim(limit int) (left int) {
	c.changed = true
	if c.tree == nil {
		return 0
	}
	c.tree.reclaim(limit)
	return c.tree.expired
}

// recode changes an inline hash to the format of Hash or expiringHash.
func (c *Collection) recode(t Type) {
	elements := c.Slice(0, c.count)
	*c = Collection{typ: t}
	c.Splice(0, 0, elements...)
}

// checkExpiries returns an error unless each value of an expiringHash starts with a valid expiry time.
func (c *Collection) checkExpiries() error {
	for i, at := 0, c.start; i < c.count; i++ {
		var from int
		from, at = partAt(c.data, Set.skip(c.data, at, 1))
		if expires, n := binary.Uvarint(c.data[from:at]); n <= 0 || expires > MaxExpiry {
			return invalid("the expiry time of a field is out of range")
		}
	}
	return nil
}

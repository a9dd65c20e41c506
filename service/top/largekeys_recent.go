package top

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// minLargeKeyBytes is the size from which a key counts as large.
	minLargeKeyBytes = 1 << minBytesLog
	minBytesLog      = 12
	// There are four size classes for each doubling, up to 4 GiB.
	sizeClasses = 4 * (32 - minBytesLog)
	classKeys   = 32
)

// recentWrites holds the last keys that were written in each size class. Only keys of about the same size
// displace each other. In a single list of the largest, keys that have been deleted since would keep new
// ones out, and one tenant's keys those of another. It is safe for concurrent use.
type recentWrites [sizeClasses]sizeClass

// sizeClass is a ring of distinct keys.
type sizeClass struct {
	mu     sync.Mutex
	next   int
	hashes [classKeys]uint64 // of the keys
	writes [classKeys]write
}

type write struct {
	key     []byte // reused by the next write in its place
	size    int64  // 0 if the place is free
	version kv.Version
}

func (r *recentWrites) class(size int64) *sizeClass {
	log := bits.Len64(uint64(size)) - 1
	return &r[min(4*(log-minBytesLog)+int(size>>(log-2)&3), sizeClasses-1)]
}

func (r *recentWrites) add(e *kv.Entry) {
	size := sizeOf(e)
	if size < minLargeKeyBytes || namespace.Of(e.Key) == namespace.Internal {
		return
	}
	c := r.class(size)
	hash := xxhash.Sum64(e.Key)
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.hashes[:], hash)
	if i < 0 {
		i = c.next
		c.next = (c.next + 1) % classKeys
	}
	c.hashes[i] = hash
	c.writes[i] = write{append(c.writes[i].key[:0], e.Key...), size, e.Version}
}

// forget removes a candidate, unless it has been written again.
func (r *recentWrites) forget(old candidate) {
	c := r.class(old.size)
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.hashes[:], xxhash.Sum64String(old.key)); i >= 0 && c.writes[i].version == old.version {
		c.writes[i].size = 0
	}
}

// within returns the writes to keys with a prefix. A key can be in several classes.
func (r *recentWrites) within(prefix string) (found []candidate) {
	for i := range r {
		c := &r[i]
		c.mu.Lock()
		for j := range c.writes {
			if w := &c.writes[j]; w.size > 0 && hasPrefix(w.key, prefix) {
				found = append(found, candidate{string(w.key), w.size, w.version})
			}
		}
		c.mu.Unlock()
	}
	return found
}

// hasPrefix reports whether a stored key starts with prefix as clients know it.
func hasPrefix(stored []byte, prefix string) bool {
	key := namespace.ClientKey(stored)
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}

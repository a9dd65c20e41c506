package pebblekv

import (
	"crypto/rand"
	"sync"
	"sync/atomic"

	"github.com/coocood/freecache"
)

// rowCache maps keys to encoded entries; see [entryCache]. It allocates its memory on the first put.
type rowCache struct {
	bytes     int64
	allocated func() // called once, when the memory is allocated
	once      sync.Once
	rows      atomic.Pointer[freecache.Cache]
	salt      [8]byte // a random key prefix, so that clients cannot force hash collisions
}

const (
	// The row cache gets 1/rowShare of Options.CacheBytes. Its index may take as much again.
	rowShare = 8
	// maxRow is the size of the largest entry that is cached, in bytes.
	maxRow = 4 << 10
	// usualKey is the size of the largest salted key that needs no allocation.
	usualKey = 128
)

func newRowCache(bytes int64, allocated func()) *rowCache {
	c := &rowCache{bytes: bytes, allocated: allocated}
	_, _ = rand.Read(c.salt[:]) // it never fails
	return c
}

// noTime is a constant clock that saves freecache from reading the time. As a result, eviction is first in,
// first out.
type noTime struct{}

func (noTime) Now() uint32 { return 0 }

func (c *rowCache) salted(room *[usualKey]byte, key []byte) []byte {
	return append(append(room[:0], c.salt[:]...), key...)
}

// get copies a key's encoded entry into the given buffer, if it is cached.
func (c *rowCache) get(key []byte, room *[maxRow]byte) (row []byte, found bool) {
	rows := c.rows.Load()
	if rows == nil {
		return nil, false
	}
	row, err := rows.GetWithBuf(c.salted(new([usualKey]byte), key), room[:])
	return row, err == nil
}

// put caches a key's encoded entry. If that is too large, it removes the key from the cache instead.
func (c *rowCache) put(key, row []byte) {
	if len(row) > maxRow {
		c.remove(key)
		return
	}
	c.once.Do(func() {
		c.allocated()
		c.rows.Store(freecache.NewCacheCustomTimer(int(c.bytes), noTime{}))
	})
	if c.rows.Load().Set(c.salted(new([usualKey]byte), key), row, 0) != nil {
		c.remove(key)
	}
}

func (c *rowCache) remove(key []byte) {
	if rows := c.rows.Load(); rows != nil {
		rows.Del(c.salted(new([usualKey]byte), key))
	}
}

func (c *rowCache) clear() {
	if rows := c.rows.Load(); rows != nil {
		rows.Clear()
	}
}

package pebblekv

import (
	"crypto/rand"
	"sync"
	"sync/atomic"

	"github.com/coocood/freecache"
)

// rowCache holds encoded entries by their keys; see [entryCache]. It takes its memory when it is first needed.
type rowCache struct {
	bytes     int64
	allocated func() // called once
	once      sync.Once
	rows      atomic.Pointer[freecache.Cache]
	salt      [8]byte // before each key, so that clients cannot choose keys of one hash
}

const (
	// rowShare is the part of Options.CacheBytes that rows take, one of so many. Their index may
	// take as much again.
	rowShare = 8
	// maxRow is the size of the largest entry that is cached, in bytes.
	maxRow = 4 << 10
	// usualKey is up to how many bytes a salted key needs no allocation.
	usualKey = 128
)

func newRowCache(bytes int64, allocated func()) *rowCache {
	c := &rowCache{bytes: bytes, allocated: allocated}
	_, _ = rand.Read(c.salt[:]) // it never fails
	return c
}

// noTime spares the cache a look at the clock. It evicts first what came first then.
type noTime struct{}

func (noTime) Now() uint32 { return 0 }

func (c *rowCache) salted(room *[usualKey]byte, key []byte) []byte {
	return append(append(room[:0], c.salt[:]...), key...)
}

// get copies the row of a key into room, if there is one.
func (c *rowCache) get(key []byte, room *[maxRow]byte) (row []byte, found bool) {
	rows := c.rows.Load()
	if rows == nil {
		return nil, false
	}
	row, err := rows.GetWithBuf(c.salted(new([usualKey]byte), key), room[:])
	return row, err == nil
}

// put replaces the row of a key. One that is too large leaves none.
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

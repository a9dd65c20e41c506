package pebblekv

import (
	"crypto/rand"

	"github.com/coocood/freecache"
)

// rowCache has entries that were used lately, encoded, by their keys in the database. Pebble finds
// one by a search in each memtable and level, and every write has to find what it replaces. The
// cache never differs from the database:
//
//  1. Who uses it has the key's lock, see [stripe].
//  2. A writer changes it together with its batch. If the batch fails, the writer empties the cache
//     before it unlocks.
//  3. It ends with its engine, so it knows nothing of before a failure of the disk.
type rowCache struct {
	rows *freecache.Cache
	salt [8]byte // before each key, so that clients cannot choose keys of one hash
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

func newRowCache(bytes int64) *rowCache {
	c := &rowCache{rows: freecache.NewCacheCustomTimer(int(bytes), noTime{})}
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
	row, err := c.rows.GetWithBuf(c.salted(new([usualKey]byte), key), room[:])
	return row, err == nil
}

// put replaces the row of a key. One that is too large leaves none.
func (c *rowCache) put(key, row []byte) {
	if len(row) > maxRow || c.rows.Set(c.salted(new([usualKey]byte), key), row, 0) != nil {
		c.remove(key)
	}
}

func (c *rowCache) remove(key []byte) { c.rows.Del(c.salted(new([usualKey]byte), key)) }

func (c *rowCache) clear() { c.rows.Clear() }

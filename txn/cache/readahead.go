package cache

import (
	"time"

	"github.com/thunderdb/thunderdb/txn/format"
)

// maxDepth is for how many later runs of a request a batch claims keys.
const maxDepth = 32

// Readahead decides how far to predict the keys of the requests that write one key, such as a queue's list. Like a
// file system's, it doubles while its predictions are used, and backs off when they are not.
type Readahead struct {
	// Last is the last key that was predicted.
	Last string

	depth int
	// missed is the time of the last miss.
	missed time.Time
	// skip is the number of misses until the next try, and wait what skip was after the last failure.
	skip, wait int
}

// Next returns for how many later runs to predict keys, after a run has missed one.
func (a *Readahead) Next(c *Cache) int {
	now := time.Now()
	last := c.Keys[a.Last]
	wasUsed := last != nil && (last.Next != nil || last.Seq != 0)
	switch {
	case now.Sub(a.missed) > format.Period: // unused claims would be released meanwhile
		*a = Readahead{}
	case a.depth > 0 && wasUsed:
		a.depth = min(2*a.depth, maxDepth)
		a.wait = 0
	case a.depth > 0:
		a.depth = 0
		a.wait = min(2*a.wait+1, maxDepth)
		a.skip = a.wait
	case a.skip > 0:
		a.skip--
	default:
		a.depth = 1
	}
	a.missed = now
	a.Last = ""
	return a.depth
}

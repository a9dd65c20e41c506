package memorykv

import (
	"sync"
	"sync/atomic"
)

const (
	// pageSeconds is the number of seconds that one element of ledger.pages covers.
	pageSeconds = 1024
	// lineBytes is the approximate memory used by one element of a ledger's maps.
	lineBytes = 48
)

// ledger counts entries by the second in which they expire, so that Stats can exclude expired entries without
// scanning them. It is safe for concurrent use.
type ledger struct {
	mu    sync.Mutex // guards all below
	total counts
	lines map[int64]counts // counts by Unix second of expiry
	pages map[int64]counts // the same counts, summed over intervals of pageSeconds
	most  int              // peak number of elements in both maps, whose memory never shrinks

	resident *atomic.Int64 // the store's count of allocated bytes
}

// second rounds an expiry time in Unix milliseconds up to Unix seconds.
func second(expires int64) int64 {
	if expires%1000 > 0 {
		return expires/1000 + 1
	}
	return expires / 1000
}

// floorDiv returns a divided by b, rounded down.
func floorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}
	return a / b
}

// add records c as expiring at the given time, in Unix milliseconds.
func (l *ledger) add(expires int64, c counts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lines == nil {
		l.lines = map[int64]counts{}
		l.pages = map[int64]counts{}
	}
	at := second(expires)
	l.total.add(c)
	addCounts(l.lines, at, c)
	addCounts(l.pages, floorDiv(at, pageSeconds), c)
	if n := len(l.lines) + len(l.pages); n > l.most {
		l.resident.Add(int64(n-l.most) * lineBytes)
		l.most = n
	}
}

// sub reverses an earlier add.
func (l *ledger) sub(expires int64, c counts) {
	l.add(expires, counts{-c.keys, -c.bytes})
}

// addCounts adds c to m[at], and deletes that element if it becomes zero.
func addCounts(m map[int64]counts, at int64, c counts) {
	sum := m[at]
	sum.add(c)
	if sum == (counts{}) {
		delete(m, at)
		return
	}
	m[at] = sum
}

// live returns the number and size of the entries that have not expired at now, in Unix milliseconds. It is
// accurate to the second.
func (l *ledger) live(now int64) counts {
	at := floorDiv(now, 1000)
	page := floorDiv(at, pageSeconds)
	l.mu.Lock()
	defer l.mu.Unlock()
	live := l.total
	for p, c := range l.pages {
		if p < page {
			live.sub(c)
		}
	}
	for s := page * pageSeconds; s <= at; s++ {
		live.sub(l.lines[s])
	}
	return live
}

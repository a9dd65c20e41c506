package distance

import (
	"slices"
	"sync/atomic"
	"time"
)

// Table holds the distances of a node's peers. The zero value has no peers. It is safe for concurrent use.
type Table struct {
	// Parallelism must not change once the table is in use.
	Parallelism Parallelism

	links  atomic.Pointer[map[string]*Link]
	usual  atomic.Int64
	fsyncs fsyncs
	uneven atomic.Bool // It says that some peer is clearly nearer than another.

	lacksFiles bool // The process cannot spare file descriptors for ExtraConns.
}

// NewTable returns an empty table for a process with a limit on open files.
func NewTable(fileLimit int) *Table { return &Table{lacksFiles: fileLimit < minFileLimit} }

// SetLinks replaces the links with those of the peers that are up, by name. The table keeps the map.
func (t *Table) SetLinks(links map[string]*Link) { t.links.Store(&links) }

func (t *Table) all() map[string]*Link {
	if links := t.links.Load(); links != nil {
		return *links
	}
	return nil
}

// Refresh brings the table up to date with its links. It must be called several times a second.
func (t *Table) Refresh(now time.Time) {
	links := t.all()
	known := make([]time.Duration, 0, len(links))
	for _, l := range links {
		l.expire(now)
		if d := l.Distance(); d > 0 {
			known = append(known, d)
		}
	}
	slices.Sort(known)
	var nearest, median, farthest time.Duration
	if len(known) > 0 {
		median = known[(len(known)-1)/2]
		farthest = known[len(known)-1]
	}
	if len(known) > 0 && len(known) == len(links) {
		nearest = known[0]
	}
	t.usual.Store(int64(median))
	t.uneven.Store(isClearlyNearer(nearest, farthest))
}

// Usual returns the round trip within which half of the peers can be reached, or 0 if that is below [Distant].
func (t *Table) Usual() time.Duration {
	if usual := t.median(); usual >= Distant {
		return usual
	}
	return 0
}

func (t *Table) median() time.Duration { return time.Duration(t.usual.Load()) }

// Nearer reports whether peer a is clearly nearer than peer b. Small differences do not count, so that equally
// good peers share the load. A peer with too few samples counts as near, so that it gets measured.
func (t *Table) Nearer(a, b string) bool {
	return t.uneven.Load() && isClearlyNearer(t.of(a), t.of(b))
}

func (t *Table) of(name string) time.Duration {
	if l := t.all()[name]; l != nil {
		return l.rank()
	}
	return 0
}

func isClearlyNearer(a, b time.Duration) bool { return a*3/2+Distant < b }

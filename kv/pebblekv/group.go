package pebblekv

import (
	"runtime"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// Small concurrent writes are combined by group commit:
//
//  1. The first writer to arrive leads a group. Others join it while the leader yields the CPU once and waits
//     for its turn to build a batch. No timer delays a group to let it grow.
//  2. The leader sorts all entries by key, keeping the order of arrival within a key. It applies them with one
//     iterator, one Pebble batch and one update of the counts.
//  3. The leader's turn ends before the sync, so the next group can build its batch meanwhile. The keys stay
//     locked until the sync completes, and all writers then get the result.
//  4. If an entry does not fit on the disk, or its key's stored entry cannot be read, only its own writer gets
//     the error. If the batch fails, all writers do.
//  5. Large writes bypass the groups. So do all writes under NoSync, because there is no sync to share.
const (
	// Only pieces within both limits use group commit.
	smallKeys  = 32
	smallBytes = 64 << 10
)

// groups coordinates an engine's group commits.
type groups struct {
	turns chan struct{} // a semaphore that limits how many groups build a batch at once

	mu   sync.Mutex // guards next and its contents
	next *group     // the group that is open to new writers, or nil
}

// newGroups lets one group per two CPUs build its batch at a time, which leaves the other CPUs to the callers.
func newGroups() groups {
	return groups{turns: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

// group is a set of writes that are committed in one batch.
type group struct {
	places []place // not sorted
	bytes  int64
	order  int32         // the sequence number of the next writer to join
	done   chan struct{} // closed when err is known
	err    error         // the result of the commit
}

// join adds one writer's entries, whose total size is bytes, to the open group or to a new one. If leads is
// true, the caller must commit the group.
func (gs *groups) join(places []place, bytes int64) (g *group, leads bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g = gs.next
	if g == nil || len(g.places)+len(places) > pieceKeys || g.bytes+bytes > pieceBytes {
		// Start with an error, so that no writer sees success unless the leader reports it.
		g = &group{done: make(chan struct{}), err: kv.ErrUnavailable}
		leads = true
		gs.next = g
	}
	for _, p := range places {
		p.order = g.order
		g.places = append(g.places, p)
	}
	g.order++
	g.bytes += bytes
	return g, leads
}

// end closes g to new writers.
func (gs *groups) end(g *group) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.next == g {
		gs.next = nil
	}
}

// applyPiece commits the entries of places, through group commit if the piece is small.
func (w *work) applyPiece(places []place) error {
	w.detectLoad(len(places))
	bytes := int64(0)
	for _, p := range places {
		bytes += sizeOf(w.entry(p))
	}
	if !w.syncs() || len(places) > smallKeys || bytes > smallBytes {
		return w.commitShared(places)
	}
	g, leads := w.groups.join(places, bytes)
	if leads {
		w.lead(g)
	} else {
		<-g.done
	}
	return g.err
}

// lead commits a group.
func (w *work) lead(g *group) {
	defer close(g.done)
	l := works.Get().(*work)
	defer l.release()
	l.engine = w.engine
	defer l.unlock()
	defer l.closeBatch()
	g.err = l.stageGroup(g)
	if g.err == nil {
		g.err = l.settle(true)
	}
}

// stageGroup waits for a turn, closes the group, and builds and submits its batch without waiting for the sync.
func (w *work) stageGroup(g *group) error {
	if w.users.several() {
		runtime.Gosched() // Let runnable writers join the group.
	}
	w.groups.turns <- struct{}{}
	defer func() { <-w.groups.turns }()
	w.groups.end(g)
	sortPlaces(g.places)
	if err := w.stagePiece(g.places, (*work).applyKey); err != nil {
		return err
	}
	return w.send(true)
}

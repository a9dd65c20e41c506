package listing

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// An unsorted page takes rounds until it is full, and at most MaxListRounds regular ones. If the members hold different
// partitions, a round asks only for a span of them (density.go). These rules keep a wrong span from shortening a page:
//
//  1. A round that reaches the end of its span is not regular, and neither is the next, which asks only for what the page lacks.
//  2. The entries of those extra rounds do not reduce what a regular round asks for.
//  3. After maxExtraRounds of them, rounds ask for all partitions.
const (
	// MaxListRounds limits the regular rounds of one unsorted page.
	MaxListRounds  = 4
	maxExtraRounds = 3
)

// unsortedWalk collects one unsorted page.
type unsortedWalk struct {
	ls      *Lister
	s       *topology.State
	l       *listing
	now     int64
	at, end place
	// resumes says that an earlier page has left entries to this one.
	resumes bool

	page Page
	size int

	regularRounds, extraRounds int
	regularWant                int // It is the page's limit, less the entries of the regular rounds.
	// factor multiplies what rounds ask for, to get past tombstones.
	factor int
	// reachedSpan says that the last round has reached the end of its span.
	reachedSpan bool

	usesSpans bool
	density   density
}

func (ls *Lister) unsortedPage(ctx context.Context, s *topology.State, l *listing) (Page, error) {
	w := unsortedWalk{ls: ls, s: s, l: l, now: ls.Now(), end: place{partition: s.Ring.Partitions()}, regularWant: l.Limit, factor: 1}
	var err error
	if w.at, err = l.start(w.end.partition); err != nil {
		return Page{}, err
	}
	w.resumes = l.Cursor != "" || w.at.partition > 0
	w.usesSpans = ls.quorums.Of(s.Read).Share < 1
	if w.usesSpans {
		w.density = ls.densities.of(l.fingerprint())
	}
	for more := true; more && w.regularRounds < MaxListRounds && !w.isFull() && !w.isComplete(); {
		if more, err = w.round(ctx); err != nil {
			return Page{}, err
		}
	}
	if w.usesSpans {
		w.rememberDensity()
	}
	w.page.Complete = w.isComplete()
	if !w.page.Complete {
		w.page.Cursor = w.at.cursor()
		w.page.Next = w.at.partition
		w.page.Position = w.at.position(l.Order)
	}
	return w.page, nil
}

func (w *unsortedWalk) isFull() bool { return len(w.page.Entries) >= w.l.Limit || w.size >= w.l.Bytes }

func (w *unsortedWalk) isComplete() bool { return w.at.compare(w.end) >= 0 }

// round asks the members once, and adds their entries to the page. It reports whether another round is worthwhile.
func (w *unsortedWalk) round(ctx context.Context) (more bool, err error) {
	isTopUp := w.reachedSpan
	ask := w.nextRequest(isTopUp)
	got, err := w.ls.scanMembers(ctx, w.s, w.l, ask)
	if err != nil {
		return false, err
	}
	defer got.release()
	entriesBefore := len(w.page.Entries)
	sizeBefore := w.size
	metHidden := w.take(&got)

	w.reachedSpan = ask.hasSpan && got.next.partition >= ask.Until
	isRegular := !w.reachedSpan && !isTopUp
	if isRegular {
		w.regularRounds++
		w.regularWant -= len(w.page.Entries) - entriesBefore
	} else {
		w.extraRounds++
	}
	if isRegular || metHidden {
		w.factor *= 4
	}
	// If the values of another such round would not fit, the next page would read them again. But only a regular
	// round shows that a listing needs a second page.
	added := w.size - sizeBefore
	isFullEnough := w.l.Values && w.size+added > w.l.Bytes && (isRegular || w.resumes)
	return !isFullEnough, nil
}

// nextRequest returns the request of the next round.
func (w *unsortedWalk) nextRequest(isTopUp bool) scanRequest {
	lacking := need{entries: w.l.Limit - len(w.page.Entries), bytes: w.l.Bytes - w.size, withValues: w.l.Values}
	want := w.regularWant
	bytes := w.l.Bytes
	if isTopUp {
		want = lacking.entries
		bytes = lacking.bytes
	}
	ask := w.ls.newScanRequest(w.s, w.at, w.l, min(want, replica.ScanMax)*w.factor, bytes)
	if !w.usesSpans || w.extraRounds >= maxExtraRounds {
		return ask
	}
	lacking.examined = ask.Limit
	lacking.share = w.ls.quorums.Of(w.s.Read).Share
	all := ask.Until - ask.Partition
	span := w.density.span(lacking, all)
	ask.Until = ask.Partition + span
	ask.hasSpan = span < all
	return ask
}

// take adds a round's entries to the page, and moves on. It reports whether any of them is not shown.
func (w *unsortedWalk) take(got *scanned) (metHidden bool) {
	w.density = w.density.nextRound(got.next.partition - w.at.partition)
	w.at = got.next
	if w.l.Order != peer.ByHash {
		w.at = w.at.seek(w.l.ranges)
	}
	w.page.Entries = slices.Grow(w.page.Entries, min(len(got.entries), w.l.Limit-len(w.page.Entries)))
	overflowed := false
	for _, e := range got.entries {
		isShown := w.l.shows(&e, w.now)
		w.density.add(&e, isShown)
		switch {
		case !isShown:
			metHidden = true
		case overflowed:
		case w.isFull():
			w.at = place{e.Partition, e.Key}
			overflowed = true
		default:
			w.page.Entries = append(w.page.Entries, w.l.listed(&e))
			w.size += len(e.Key) + len(e.Value) + replica.EntryOverhead
		}
	}
	return metHidden
}

// rememberDensity saves the density for the next page, or for the next listing of the same keys. A listing that has one
// page needs none.
func (w *unsortedWalk) rememberDensity() {
	if w.isComplete() && !w.resumes {
		w.ls.densities.forget(w.l.fingerprint())
		return
	}
	w.ls.densities.set(w.l.fingerprint(), w.density)
}

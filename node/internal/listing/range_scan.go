package listing

import (
	"context"
	"slices"
	"sort"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A transaction must know which keys of a range are certainly missing. So its scan returns tombstones too, and says which
// entries a later read might not find. It resolves nothing itself, because a read could wait for the transaction's own executor.

// RangePage has the first stored entries of a range.
type RangePage struct {
	Entries []RangeEntry
	// Bound is the position before which the page has all entries. It is empty if no more follow.
	Bound []byte
	// Flushed is the HLC timestamp of the last flush that a member has reported, or 0.
	Flushed uint64
}

// RangeEntry is the newest entry of a stored key, without its value. It may be a tombstone or a claim.
type RangeEntry struct {
	peer.ScanEntry
	// OnQuorum is set if a majority of the key's replicas has the entry.
	OnQuorum bool
}

// ScanRange returns about want entries of some stored keys. The order must be sorted.
func (ls *Lister) ScanRange(ctx context.Context, keys kv.Ranges, order peer.ScanOrder, want int) (page RangePage, err error) {
	err = ls.Self.Retry(ctx, nil, func() error {
		s, err := ls.Self.ClientState()
		if err != nil {
			return err
		}
		agreed := &agreement{now: ls.Now(), lacksQuorum: map[string]bool{}}
		l := listing{ListRequest: ListRequest{Order: order, Bytes: maxBytes}, ranges: keys, agreement: agreed}
		found, bound, err := ls.firstEntries(ctx, s, l, want)
		page = RangePage{Entries: make([]RangeEntry, len(found)), Bound: bound, Flushed: agreed.flushed}
		for i := range found {
			page.Entries[i] = RangeEntry{ScanEntry: found[i], OnQuorum: !agreed.lacksQuorum[string(found[i].Key)]}
		}
		return err
	})
	return page, err
}

// agreement is what the members' answers to the rounds of ScanRange have in common.
type agreement struct {
	now         int64
	lacksQuorum map[string]bool
	flushed     uint64
}

// note examines the answers to one round, and their merged entries.
func (a *agreement) note(got *scanAnswers, merged []peer.ScanEntry) {
	for _, page := range got.pages {
		if len(page.Flushed) > 0 {
			a.flushed = max(a.flushed, slices.Max(page.Flushed))
		}
	}
	for i := range merged {
		e := &merged[i]
		holders := 0
		for _, member := range got.s.Read.Replicas(e.Partition) {
			listed := got.entryOf(member, e)
			if listed != nil && listed.Version == e.Version && listed.Live(a.now) == e.Live(a.now) {
				holders++
			}
		}
		if holders < got.s.Read.Majority(e.Partition) {
			a.lacksQuorum[string(e.Key)] = true
		}
	}
}

// entryOf returns what a member has listed for the key of an entry, or nil.
func (h *scanAnswers) entryOf(member int, e *peer.ScanEntry) *peer.ScanEntry {
	page := h.pages[member].Entries
	at, found := sort.Find(len(page), func(at int) int { return placeOf(e).compare(placeOf(&page[at])) })
	if !found {
		return nil
	}
	return &page[at]
}

package keyspace

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	scanMin   = 128              // the fewest entries requested from a member, but see entriesToAsk
	scanLeast = 32 << 10         // the fewest bytes requested from a member
	scanBytes = 2 * peer.MaxPage // requested from all members together
	// scansAtOnce limits concurrent scans. Each returns at least one entry, which can have a megabyte.
	scansAtOnce = 8
	// slotPatience is how long a scan waits for a slot, whose holder may be stalled.
	slotPatience = 100 * time.Millisecond
	// listPatience is how long a listing waits for the first members before it asks the others too.
	listPatience = time.Second
)

// scanned is the merged answer of the members to one scan.
type scanned struct {
	entries []peer.ScanEntry // the newest of each key before next and bound, by partition and key
	next    place
	bound   []byte // the lowest peer.ScanPage.Bound
	release func() // returns the entries' memory to the budget
}

// scanMembers asks members for about want entries, starting at from. On success, the caller must call the
// result's release function.
func (ls *Lister) scanMembers(ctx context.Context, s *topology.State, from place, l *listing, want int) (scanned, error) {
	ask := peer.ScanRequest{
		Ring: s.Version(), Read: s.Read.Version(),
		Partition: from.partition, From: from.key, Until: s.Ring.Partitions(),
		Values: l.Values,
		Limit:  ls.entriesToAsk(l, want),
	}
	if l.ranged {
		ask.Ranges = l.ranges
		ask.Order = l.order
	} else {
		ask.Prefix = l.Prefix
	}
	l.filterByTime(&ask, ls.Now())
	if len(ask.Prefix) > 0 || l.Since > 0 || l.Order == peer.ByKey && !l.ranged {
		ask.Limit = replica.ScanMax // most entries will not match
	}
	members := len(s.Read.Members())
	ask.Bytes = min(l.Bytes, max(scanLeast, scanBytes/members))
	size := int64(min(members*ask.Bytes, 2*scanBytes))
	if err := ls.Memory.Acquire(ctx, size); err != nil {
		return scanned{}, fmt.Errorf("list keys: %w: %w", peer.ErrOverloaded, err)
	}
	var out scanned
	got, err := ls.scanQuorum(ctx, s, ask)
	if err == nil {
		out, err = got.merge(l)
	}
	if err == nil {
		err = ls.verifyListed(ctx, got, l, out.entries)
	}
	out.release = func() { ls.Memory.Release(size) }
	if err != nil {
		out.release()
	}
	return out, err
}

// entriesToAsk returns how many entries a member must examine so that about want of them are live.
func (ls *Lister) entriesToAsk(l *listing, want int) int {
	entries := min(replica.ScanMax, 5*want/4)
	if l.order == peer.ByKey && derived.KeyIndexOf(ls.Store) != nil {
		return entries // The other members probably have an index too, so another round is cheap.
	}
	if l.order == peer.ByPartition && want >= scanMin/4 {
		return entries // Another round is only a seek, and asks for at least scanMin if this one finds nothing.
	}
	return max(scanMin, entries)
}

// merge combines the members' pages.
func (h *scanAnswers) merge(l *listing) (scanned, error) {
	out := scanned{next: h.covered()}
	var flushed replica.FlushTimes
	total := 0
	for _, page := range h.pages {
		total += len(page.Entries)
		flushed.Merge(page.Flushed)
		if len(page.Bound) > 0 && kv.Before(page.Bound, out.bound) {
			out.bound = page.Bound
		}
	}
	out.entries = make([]peer.ScanEntry, 0, total)
	for i, page := range h.pages {
		for _, e := range page.Entries {
			key := l.order.Key(e.Key)
			current := slices.Contains(h.s.Read.Replicas(e.Partition), i) // not left over from a rebalance
			if current && l.ranges.Contains(key) && kv.Before(key, out.bound) && !flushed.Covers(key, e.Version) {
				out.entries = append(out.entries, e)
			}
		}
	}
	out.entries = newestOf(out.entries, out.next)
	if l.raw { // a flush covers namespaces
		return out, nil
	}
	return out, checkFlushes(&l.ListRequest, &flushed)
}

// scanQuorum scans the fewest members that form a majority of every partition, and the others too if
// one of them fails or is slow.
func (ls *Lister) scanQuorum(ctx context.Context, s *topology.State, ask peer.ScanRequest) (*scanAnswers, error) {
	type answer struct {
		from int
		page peer.ScanPage
		err  error
	}
	members := s.Read.Members()
	answers := make(chan answer, len(members))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	quorums := ls.quorums.of(s.Read)
	spared := spare(quorums, ask.Partition, s.Read.IndexOf(ls.Self.ID), ls.Self.Slow)
	running := 0
	slots := make(chan struct{}, scansAtOnce)
	begin := func(others bool) {
		for i := range members {
			if spared[i] != others {
				continue
			}
			running++
			ls.Self.Background.Go(func() { // this node's own store may hang
				release := sleep.ForSlot(ctx, slots, slotPatience)
				defer release()
				page, err := ls.scanMember(ctx, &members[i], ask)
				answers <- answer{i, page, err}
			})
		}
	}
	begin(false)
	late := time.NewTimer(listPatience)
	defer late.Stop()
	h := newScanAnswers(s, ask.Partition)
	for all := false; running > 0; {
		var wanted bool
		select {
		case a := <-answers:
			running--
			h.take(a.from, a.page, a.err)
			if errors.Is(a.err, peer.ErrStale) || errors.Is(a.err, kv.ErrNoScan) {
				return nil, a.err
			}
			if h.enough(quorums) == nil {
				return h, nil
			}
			wanted = a.err != nil
		case <-late.C:
			wanted = true
		}
		if wanted && !all {
			begin(true)
			all = true
		}
	}
	return nil, h.enough(quorums)
}

// scanAnswers holds the answers to one scan, indexed like the members of the ring that is read.
type scanAnswers struct {
	s     *topology.State
	from  int // the first partition that was asked for
	pages []peer.ScanPage
	errs  []error
}

// errSilent is the error of a member that has not answered yet.
var errSilent = fmt.Errorf("no answer yet: %w", peer.ErrUnavailable)

func newScanAnswers(s *topology.State, from int) *scanAnswers {
	members := len(s.Read.Members())
	h := &scanAnswers{s: s, from: from, pages: make([]peer.ScanPage, members), errs: make([]error, members)}
	for i := range h.errs {
		h.errs[i] = errSilent
	}
	return h
}

// take records an answer. It frees the entries beyond the covered range, which the next scan repeats.
func (h *scanAnswers) take(from int, page peer.ScanPage, err error) {
	h.pages[from] = page
	h.errs[from] = err
	covered := h.covered()
	for i := range h.pages {
		entries := h.pages[i].Entries
		kept := sort.Search(len(entries), func(at int) bool {
			return place{entries[at].Partition, entries[at].Key}.compare(covered) >= 0
		})
		if kept == len(entries) {
			continue
		}
		h.pages[i].Entries = slices.Clone(entries[:kept])
		for at := range h.pages[i].Entries { // Clone the data, so that the rest of the response can be freed.
			e := &h.pages[i].Entries[at]
			e.Key = bytes.Clone(e.Key)
			e.Value = bytes.Clone(e.Value)
		}
	}
}

// covered returns the place up to which all answers are complete.
func (h *scanAnswers) covered() place {
	covered := place{partition: h.s.Ring.Partitions()}
	for i, page := range h.pages {
		if next := (place{page.NextPartition, page.NextFrom}); h.errs[i] == nil && next.compare(covered) < 0 {
			covered = next
		}
	}
	return covered
}

// spare returns the members that a majority of every partition from the given one on can do without. It never
// spares self, and starts with the slow members. It continues with the member after self, so that different
// nodes spare different members.
func spare(q *quorums, from, self int, isSlow func(*ring.Member) bool) []bool {
	members := q.ring.Members()
	var slow, others []int
	for i := 1; i <= len(members); i++ {
		switch at := (self + i) % len(members); {
		case at == self:
		case isSlow(&members[at]):
			slow = append(slow, at)
		default:
			others = append(others, at)
		}
	}
	spared := make([]bool, len(members))
	for _, one := range slices.Concat(slow, others) {
		spared[one] = true
		spared[one] = q.reached(from, q.ring.Partitions(), spared)
	}
	return spared
}

// enough returns an error unless a majority of every partition in the covered range has answered.
func (h *scanAnswers) enough(q *quorums) error {
	absent := make([]bool, len(h.errs))
	for at, err := range h.errs {
		absent[at] = err != nil
	}
	if q.reached(h.from, h.covered().partition+1, absent) {
		return nil
	}
	return errors.Join(h.errs...)
}

func (ls *Lister) scanMember(ctx context.Context, m *ring.Member, req peer.ScanRequest) (peer.ScanPage, error) {
	var page peer.ScanPage
	var err error
	if m.Storage == ls.Self.ID {
		page, err = ls.Replica.Scan(ctx, req)
	} else {
		var client *peer.Client
		if client, err = ls.Self.Peers.To(m); err == nil {
			page, err = client.Scan(ctx, req)
		}
	}
	if errors.Is(err, peer.ErrStale) {
		return page, &member.Refused{By: m.Name, Err: err}
	}
	if err == nil {
		err = within(&page, req)
	}
	if err != nil {
		return peer.ScanPage{}, fmt.Errorf("list the keys of %s: %w", m.Name, err)
	}
	return page, nil
}

// within returns an error if a page names a partition that was not requested.
func within(page *peer.ScanPage, req peer.ScanRequest) error {
	outside := func(partition int) bool { return partition < req.Partition || partition > req.Until }
	for _, e := range page.Entries {
		if outside(e.Partition) || e.Partition == req.Until {
			return fmt.Errorf("an entry of partition %d was not asked for: %w", e.Partition, peer.ErrUnavailable)
		}
	}
	if outside(page.NextPartition) {
		return fmt.Errorf("partition %d as the next was not asked for: %w", page.NextPartition, peer.ErrUnavailable)
	}
	return nil
}

// newestOf sorts entries by place, and keeps the newest entry of each key before limit.
func newestOf(entries []peer.ScanEntry, limit place) []peer.ScanEntry {
	slices.SortFunc(entries, func(a, b peer.ScanEntry) int {
		return place{a.Partition, a.Key}.compare(place{b.Partition, b.Key})
	})
	kept := entries[:0]
	for _, e := range entries {
		if (place{e.Partition, e.Key}).compare(limit) >= 0 {
			break
		}
		if last := len(kept) - 1; last >= 0 && bytes.Equal(kept[last].Key, e.Key) {
			if e.Supersedes(&kept[last].Entry) {
				kept[last] = e
			}
			continue
		}
		kept = append(kept, e)
	}
	return kept
}

package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// scanned is the merged answer of the members to one scan.
type scanned struct {
	entries []peer.ScanEntry // the newest of each key before next and bound, by partition and key
	next    place
	bound   []byte // the lowest peer.ScanPage.Bound
	release func() // returns the entries' memory to the budget
}

// scanMembers asks members for about want entries from a place on.
func (n *Node) scanMembers(ctx context.Context, s *topology.State, from place, l *listing, want int) (scanned, error) {
	ask := peer.ScanRequest{
		Ring: s.Version(), Read: s.Read.Version(),
		Partition: from.partition, From: from.key, Until: s.Ring.Partitions(),
		Since: kv.Reading(l.Since), Values: l.Values,
		Limit: min(replica.ScanMax, max(scanMin, 5*want/4)),
	}
	switch {
	case l.ranged:
		ask.Ranges, ask.Order = l.ranges, l.order
	case l.DB <= 0:
		ask.Prefix = namespace.ID(0).Key(l.Prefix)
	}
	if l.Expiring {
		ask.Since = 0 // see listing.shows
	}
	if len(ask.Prefix) > 0 || l.Since > 0 || l.Order == ByKey && !l.ranged {
		ask.Limit = replica.ScanMax // most entries will be others
	}
	members := len(s.Read.Members())
	ask.Bytes = min(l.Bytes, max(scanLeast, scanBytes/members))
	size := int64(min(members*ask.Bytes, 2*scanBytes))
	if err := n.memory.Coordinator.Acquire(ctx, size); err != nil {
		return scanned{}, fmt.Errorf("list keys: %w: %w", peer.ErrOverloaded, err)
	}
	var out scanned
	got, err := n.canvass(ctx, s, ask)
	if err == nil {
		out, err = got.merge(l)
	}
	if err == nil {
		err = n.verifyListed(ctx, got, l, out.entries)
	}
	if out.release = func() { n.memory.Coordinator.Release(size) }; err != nil {
		out.release()
	}
	return out, err
}

// merge combines the members' pages.
func (h *canvassed) merge(l *listing) (scanned, error) {
	out := scanned{next: h.told()}
	var flushed replica.FlushTimes
	for _, page := range h.pages {
		flushed.Merge(page.Flushed)
		if len(page.Bound) > 0 && kv.Before(page.Bound, out.bound) {
			out.bound = page.Bound
		}
	}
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
	return out, checkFlushes(&l.ListRequest, &flushed)
}

// listPatience is how long a listing waits for the members that it has asked, before
// it asks the others as well.
const listPatience = time.Second

// scansAtOnce is how many members are asked at once. Each answers with one entry at
// least, and one may have a megabyte.
const scansAtOnce = 8

// slotPatience is how long the others wait for those who are asked.
const slotPatience = 100 * time.Millisecond

// slot waits for one of slots, but not for long: who has it may hang. It returns what
// gives it back.
func slot(slots chan struct{}) (done func()) {
	timer := time.NewTimer(slotPatience)
	defer timer.Stop()
	select {
	case slots <- struct{}{}:
		return func() { <-slots }
	case <-timer.C:
		return func() {}
	}
}

// canvass asks members until a majority of each partition's replicas has answered:
// as few as that takes, and the others once one of these fails or takes its time.
func (n *Node) canvass(ctx context.Context, s *topology.State, ask peer.ScanRequest) (*canvassed, error) {
	type answer struct {
		from int
		page peer.ScanPage
		err  error
	}
	members := s.Read.Members()
	answers := make(chan answer, len(members))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	spared, running := spare(s.Read, ask.Partition, s.Read.IndexOf(n.id)), 0
	slots := make(chan struct{}, scansAtOnce)
	begin := func(others bool) {
		for i := range members {
			if spared[i] != others {
				continue
			}
			running++
			n.background.Go(func() { // this node's own store may hang
				defer slot(slots)()
				page, err := n.scanMember(ctx, &members[i], ask)
				answers <- answer{i, page, err}
			})
		}
	}
	begin(false)
	late := time.NewTimer(listPatience)
	defer late.Stop()
	h := newCanvassed(s, ask.Partition)
	for all := false; running > 0; {
		var wanted bool
		select {
		case a := <-answers:
			running--
			h.take(a.from, a.page, a.err)
			if errors.Is(a.err, peer.ErrStale) || errors.Is(a.err, kv.ErrNoScan) {
				return nil, a.err
			}
			if h.enough() == nil {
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
	return nil, h.enough()
}

// canvassed is what members have answered to one question of a listing, by their index
// in the ring that is read.
type canvassed struct {
	s     *topology.State
	from  int // the first partition that was asked for
	pages []peer.ScanPage
	errs  []error
}

// errSilent stands for an answer that has not come.
var errSilent = fmt.Errorf("no answer yet: %w", peer.ErrUnavailable)

func newCanvassed(s *topology.State, from int) *canvassed {
	members := len(s.Read.Members())
	h := &canvassed{s: s, from: from, pages: make([]peer.ScanPage, members), errs: make([]error, members)}
	for i := range h.errs {
		h.errs[i] = errSilent
	}
	return h
}

// take takes in an answer. What lies behind the place that all have told up to is let go
// at once: it is asked for again.
func (h *canvassed) take(from int, page peer.ScanPage, err error) {
	h.pages[from], h.errs[from] = page, err
	told := h.told()
	for i := range h.pages {
		entries := h.pages[i].Entries
		kept := sort.Search(len(entries), func(at int) bool {
			return place{entries[at].Partition, entries[at].Key}.compare(told) >= 0
		})
		if kept == len(entries) {
			continue
		}
		h.pages[i].Entries = slices.Clone(entries[:kept])
		for at := range h.pages[i].Entries { // or they would keep the whole answer
			e := &h.pages[i].Entries[at]
			e.Key, e.Value = bytes.Clone(e.Key), bytes.Clone(e.Value)
		}
	}
}

// told returns the place up to which all who answered have told what they hold.
func (h *canvassed) told() place {
	told := place{partition: h.s.Ring.Partitions()}
	for i, page := range h.pages {
		if next := (place{page.NextPartition, page.NextFrom}); h.errs[i] == nil && next.compare(told) < 0 {
			told = next
		}
	}
	return told
}

// spare returns which members need not be asked, so that of each partition from one
// on a majority of the replicas is. Not self, whose answer crosses no network; and
// those behind it first, so that each node spares another one.
func spare(r *ring.Ring, from, self int) []bool {
	spared := make([]bool, len(r.Members()))
	for i := 1; i < len(spared); i++ {
		one := (self + i + len(spared)) % len(spared)
		spared[one] = true
		for p := from; p < r.Partitions() && spared[one]; p++ {
			replicas := r.Replicas(p)
			asked := 0
			for _, at := range replicas {
				if !spared[at] {
					asked++
				}
			}
			spared[one] = asked >= r.Majority(p)
		}
	}
	return spared
}

// enough returns an error unless of each partition up to where they have told a
// majority of the replicas has answered.
func (h *canvassed) enough() error {
	told := h.told()
	for p := h.from; p <= min(told.partition, h.s.Ring.Partitions()-1); p++ {
		replicas := h.s.Read.Replicas(p)
		answered := 0
		for _, at := range replicas {
			if h.errs[at] == nil {
				answered++
			}
		}
		if answered < h.s.Read.Majority(p) {
			return errors.Join(h.errs...)
		}
	}
	return nil
}

func (n *Node) scanMember(ctx context.Context, m *ring.Member, req peer.ScanRequest) (peer.ScanPage, error) {
	var page peer.ScanPage
	var err error
	if m.Storage == n.id {
		page, err = n.Scan(ctx, req)
	} else {
		var client *peer.Client
		if client, err = n.peers.To(m); err == nil {
			page, err = client.Scan(ctx, req)
		}
	}
	if errors.Is(err, peer.ErrStale) {
		return page, &refused{by: m.Name, err: err}
	}
	if err == nil {
		err = within(&page, req)
	}
	if err != nil {
		return peer.ScanPage{}, fmt.Errorf("list the keys of %s: %w", m.Name, err)
	}
	return page, nil
}

// within returns an error unless a page has nothing but of the partitions that were
// asked for.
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

package node

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// A listing asks a majority of each partition's replicas for all that they hold of
// the next partitions, and keeps of each key the newest entry, if it is live.
//
// A page costs a bounded effort however few keys it returns: a listing that
// meets many tombstones gives short pages.
const (
	scanMin    = 128              // entries asked of a member at least
	scanBytes  = 2 * peer.MaxPage // bytes asked of all members together
	scanLeast  = 32 << 10         // bytes asked of a member at least
	listBytes  = peer.MaxPage     // bytes that end a page
	listRounds = 4                // scans of every member for one page
)

// place is where a listing stands: before the first key, in the order of
// (partition, key), that is not below it.
type place struct {
	partition int
	key       []byte
}

func (a place) compare(b place) int {
	return cmp.Or(cmp.Compare(a.partition, b.partition), bytes.Compare(a.key, b.key))
}

// seek returns the first place from a on that is in the ranges. A cursor is made of it, and so
// reveals nothing about other keys.
func (a place) seek(ranges kv.Ranges) place {
	if key, ok := ranges.Seek(a.key); ok {
		return place{a.partition, key}
	}
	return place{partition: a.partition + 1}
}

// position returns a place as an integer, rounded down. The start of a partition is its number,
// which is also how release 5c5d0bd reads a SCAN cursor.
func (a place) position(order Order) uint64 {
	if order != ByPosition || len(a.key) < peer.ScanHashSize {
		return uint64(a.partition)
	}
	return uint64(binary.BigEndian.Uint32(a.key))*ring.MaxPartitions + uint64(a.partition)
}

// listing is a ListRequest as the members are asked for it.
type listing struct {
	ListRequest
	ranges kv.Ranges // of stored keys
	ranged bool      // all members understand ranges and orders
	order  Order     // of the members' pages
}

// start returns where an unsorted page starts.
func (l *listing) start(partitions int) (place, error) {
	if l.Cursor != "" {
		return parseCursor(l.Cursor, partitions)
	}
	at := place{partition: min(max(l.From, int(l.Position%ring.MaxPartitions)), partitions)}
	if l.order == ByPosition {
		at.key = binary.BigEndian.AppendUint32(nil, uint32(l.Position/ring.MaxPartitions))
	}
	return at, nil
}

// shows reports whether an entry is listed. It turns one that is not live into a tombstone.
func (l *listing) shows(e *peer.ScanEntry, now int64) bool {
	if l.Expiring && e.Version.Time < kv.Reading(l.Since) && e.Expires < l.Since && !claim.Is(&e.Entry) {
		return false
	}
	if e.Live(now) {
		return true
	}
	e.Entry, e.Size = kv.Entry{Key: e.Key, Version: e.Version, Deleted: true}, 0
	return l.Since != 0
}

// cursor returns the text of a place, good on any node.
func (a place) cursor() string {
	raw := binary.AppendUvarint(nil, uint64(a.partition))
	return base64.RawURLEncoding.EncodeToString(append(raw, a.key...))
}

func parseCursor(text string, partitions int) (place, error) {
	if text == "" {
		return place{}, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return place{}, fmt.Errorf("%q: %w", text, ErrBadCursor)
	}
	p, n := binary.Uvarint(raw)
	if n <= 0 || p > uint64(partitions) {
		return place{}, fmt.Errorf("%q: %w", text, ErrBadCursor)
	}
	return place{partition: int(p), key: raw[n:]}, nil
}

// List returns a page of the cluster's live keys. Its errors are ErrBadCursor, ErrSince,
// kv.ErrNoScan, ErrNotReady, and peer.ErrUnavailable where a member that may
// hold keys does not answer: a listing never leaves keys out silently.
func (n *Node) List(ctx context.Context, req ListRequest) (page Page, err error) {
	if req.Retain && req.Cursor == "" {
		n.retention.HoldForExport(ctx)
	}
	err = n.retry(ctx, nil, func() error {
		page, err = n.page(ctx, req)
		return err
	})
	if err == nil {
		err = n.checkDeletions(ctx, &req, &page)
	}
	if err == nil {
		err = n.resolveClaims(ctx, &req, &page)
	}
	return page, err
}

// page is List under the ring that is known now.
func (n *Node) page(ctx context.Context, req ListRequest) (Page, error) {
	s, err := n.state()
	if err != nil {
		return Page{}, err
	}
	now := n.clock.Now()
	if req.Since != 0 && !n.knowsSince(req.Since, now) {
		return Page{}, fmt.Errorf("%s: %w", time.UnixMilli(req.Since).UTC().Format(time.RFC3339), ErrSince)
	}
	if req.Bytes <= 0 || req.Bytes > listBytes {
		req.Bytes = listBytes
	}
	l := listing{ListRequest: req, ranged: n.levels.Enabled(feature.KeyRanges)}
	if l.ranges, err = storedRanges(&req); err != nil || len(l.ranges) == 0 {
		return Page{Complete: err == nil}, err
	}
	if l.ranged {
		l.order = req.Order
	}
	if req.Order == ByKey {
		return n.sortedPage(ctx, s, l)
	}
	return n.unsortedPage(ctx, s, &l)
}

func (n *Node) unsortedPage(ctx context.Context, s *topology.State, l *listing) (Page, error) {
	end := place{partition: s.Ring.Partitions()}
	at, err := l.start(end.partition)
	if err != nil {
		return Page{}, err
	}
	var page Page
	now, size := n.clock.Now(), 0
	for round := range listRounds {
		if len(page.Entries) >= l.Limit || size >= l.Bytes || at.compare(end) >= 0 {
			break
		}
		// Further rounds have met tombstones, and ask for more.
		got, err := n.scanMembers(ctx, s, at, l, min(l.Limit-len(page.Entries), replica.ScanMax)<<(2*round))
		if err != nil {
			return Page{}, err
		}
		if at = got.next; l.order != ByPosition {
			at = at.seek(l.ranges)
		}
		for _, e := range got.entries {
			if !l.shows(&e, now) {
				continue
			}
			if len(page.Entries) == l.Limit || size >= l.Bytes {
				at = place{e.Partition, e.Key}
				break
			}
			page.Entries = append(page.Entries, listed(&e, l.order))
			size += len(e.Key) + len(e.Value) + replica.EntryOverhead
		}
		got.release()
	}
	page.Complete = at.compare(end) >= 0
	if !page.Complete {
		page.Cursor, page.Next, page.Position = at.cursor(), at.partition, at.position(l.order)
	}
	return page, nil
}

// knowsSince reports whether since is within the longest time that tombstones are kept. A part of
// the grace is left for clocks that differ, and for what is dropped while a page is made.
func (n *Node) knowsSince(since, now int64) bool {
	return since >= now-n.cfg.TombstoneGrace.Milliseconds()*15/16 && since <= now
}

// newestOf sorts entries by (partition, key), and keeps of each key that lies
// before limit the one that supersedes the others.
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

// Snapshot calls visit for each live entry of database 0 that this node's store holds of the
// partitions it is a replica of, until it returns false. The entry is valid
// during visit only. What the store still holds of partitions that moved away is
// left out: their replicas may have replaced or deleted it.
func (n *Node) Snapshot(ctx context.Context, visit func(*kv.Entry) bool) error {
	scanner, ok := n.store.(kv.Scanner)
	if !ok {
		return kv.ErrNoScan
	}
	s := n.keeper.State()
	if s == nil {
		return n.notReady()
	}
	var own []int
	for p := range s.Ring.Partitions() {
		if s.Reads(n.id, p) {
			own = append(own, p)
		}
	}
	occupied, err := kv.Occupied(ctx, scanner, own)
	if err != nil {
		return err
	}
	var shown kv.Result
	more, flushed := true, n.replica.FlushTimes()
	for _, p := range occupied {
		err := scanner.Scan(ctx, p, nil, func(e *kv.Entry) bool {
			if db, key := namespace.Split(e.Key); db == 0 && e.Live(n.clock.Now()) && !flushed.Covers(e.Key, e.Version) {
				shown = kv.Result{Entry: *e}
				if claim.Unwrap(&shown.Entry); n.layer != nil && claim.Is(e) {
					shown = n.readClaimed(ctx, e.Key)[0]
				}
				if shown.Entry.Key = key; shown.Err == nil {
					more = visit(&shown.Entry)
				}
			}
			return more && final(shown.Err)
		})
		if !final(shown.Err) {
			return shown.Err
		}
		if err != nil || !more {
			return err
		}
	}
	return ctx.Err()
}

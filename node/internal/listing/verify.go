package listing

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
)

// verifyListed marks evicted and purged keys as deleted in a listing's merged entries. An entry that
// fewer than a majority have listed may be stale, so a quorum read replaces it.
func (ls *Lister) verifyListed(ctx context.Context, got *scanAnswers, l *listing, entries []peer.ScanEntry) error {
	var doubtBelow uint64
	for _, page := range got.pages {
		doubtBelow = max(doubtBelow, page.Mark)
	}
	if slices.ContainsFunc(ls.Self.Pool.View().Nodes(), func(m membership.Node) bool { return m.Eviction != 0 }) {
		doubtBelow = math.MaxUint64
	}
	nothingInDoubt := doubtBelow == 0 && !l.Expiring
	if got.s.Read.Copies() == 1 || nothingInDoubt {
		return nil
	}
	holders := make(map[string]int, len(entries))
	for member, page := range got.pages {
		for i := range page.Entries {
			if e := &page.Entries[i]; slices.Contains(got.s.Read.Replicas(e.Partition), member) {
				holders[string(e.Key)]++
			}
		}
	}
	var doubted []*peer.ScanEntry
	var reads []kv.Op
	now := ls.Now()
	for i := range entries {
		e := &entries[i]
		mayBeRemoved := e.Live(now) && e.Version.Time < doubtBelow
		if (mayBeRemoved || l.onlyForExpiry(e)) && holders[string(e.Key)] < got.s.Read.Majority(e.Partition) {
			doubted = append(doubted, e)
			reads = append(reads, opkind.NewRead(l.Order.Key(e.Key), l.Values))
		}
	}
	if len(reads) == 0 {
		return nil
	}
	l.activity.assume()
	for i, r := range ls.Reader.DoAll(ctx, reads) {
		switch e := doubted[i]; {
		case !failed(r.Err) && l.onlyForExpiry(e) && r.Entry.Version.Compare(e.Version) > 0 && l.omits(&r.Entry):
			e.Entry = kv.Entry{Key: e.Key, Version: r.Entry.Version, Deleted: r.Entry.Deleted} // It is not shown.
		case errors.Is(r.Err, kv.ErrNotFound):
			e.Deleted = true
			e.Value = nil
		case r.Err != nil:
			return fmt.Errorf("list keys: %w", r.Err)
		case l.Values:
			r.Entry.Key = e.Key
			e.Entry = r.Entry
			e.Size = len(r.Entry.Value)
		}
	}
	return nil
}

// checkDeletions returns ErrSince if a listing of changes may have missed a deletion. Thresholds only
// rise, so a check after the last page covers all of them. The first page is checked to fail early.
func (ls *Lister) checkDeletions(ctx context.Context, req *ListRequest, page *Page) error {
	isMiddlePage := req.Cursor != "" && !page.Complete
	if !req.listsChanges() || isMiddlePage {
		return nil
	}
	cluster, err := ls.Retention.Cluster(ctx)
	if cluster.Recovered > max(req.Since, req.Previous) {
		return fmt.Errorf("%w: a store has lost data since then; take a full export", ErrSince)
	}
	if cluster.Threshold > max(req.Since, req.Previous-ls.Retention.Durations().ExportMargin.Milliseconds()) {
		return fmt.Errorf("%w: tombstones from that period have been purged; take a full export", ErrSince)
	}
	return err
}

// checkFlushes returns ErrSince if a listing of changes would miss the deletions of a flush.
func checkFlushes(req *ListRequest, flushed *replica.FlushTimes) error {
	if !req.listsChanges() {
		return nil
	}
	first, end, err := namespace.Select(req.DB)
	for db := first; db < end; db++ {
		if flushed[db] >= kv.Reading(req.Since) {
			at := kv.Version{Time: flushed[db]}.Wall().UTC().Format(time.RFC3339)
			return fmt.Errorf("%w: database %d was flushed at %s", ErrSince, db, at)
		}
	}
	return err
}

// resolveClaims replaces the claims in a page with what their keys hold. That can be much more than is stored,
// so it may shorten a page with values. It reports whether it has removed deleted keys.
func (ls *Lister) resolveClaims(ctx context.Context, req *ListRequest, page *Page) (removed bool, err error) {
	const atOnce = 32 // bounds the memory of their values
	var claimed []int
	for i := range page.Entries {
		if ls.Reader.HasExecutor() && claim.Is(&page.Entries[i].Entry) {
			claimed = append(claimed, i)
		}
	}
	for part := range slices.Chunk(claimed, atOnce) {
		part = slices.DeleteFunc(part, func(at int) bool { return at >= len(page.Entries) })
		if len(part) == 0 {
			break
		}
		keys := make([][]byte, len(part))
		for i, at := range part {
			keys[i] = page.Entries[at].storedKey()
		}
		for i, found := range ls.Reader.ReadClaimed(ctx, keys...) {
			e := &page.Entries[part[i]]
			if failed(found.Err) {
				return false, found.Err
			}
			found.Entry.Key = e.Key
			e.Size = len(found.Entry.Value)
			if found.Err != nil {
				found.Entry = kv.Entry{Key: e.Key, Version: e.Version, Deleted: true}
			}
			e.Entry = found.Entry
			if !req.Values {
				e.Value = nil
			}
		}
		if req.Values && req.Order != peer.ByHash {
			page.trim(req)
		}
	}
	resolved := len(page.Entries)
	if len(claimed) > 0 && !req.listsChanges() {
		page.Entries = slices.DeleteFunc(page.Entries, func(e Listed) bool { return e.Deleted })
	}
	return len(page.Entries) < resolved, nil
}

// failed reports whether a read has no answer.
func failed(err error) bool { return err != nil && !errors.Is(err, kv.ErrNotFound) }

package listing

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// maxLead limits the partitions of a scan for changes after a member's page was full. A member with an index could
// otherwise list the whole ring for each page of one without, and only the range that both have covered is used.
const maxLead = 64

// onlyVolatile reports whether the request is for the live keys that expire or are claimed.
func (req *ListRequest) onlyVolatile() bool { return req.Expiring && req.Since == derived.OnlyVolatile }

// listsChanges reports whether the request is for the writes and deletions since a time.
func (req *ListRequest) listsChanges() bool { return req.Since != 0 && !req.onlyVolatile() }

// retain asks the cluster to keep tombstones, if the request says so.
func (ls *Lister) retain(ctx context.Context, req *ListRequest) {
	if !req.Retain {
		return
	}
	switch {
	case req.Cursor == "":
		ls.Retention.HoldForExport(ctx)
	case req.Previous != 0:
		ls.Retention.ExtendForExport(ctx, req.Previous)
	}
}

// checkAge returns ErrSince for a time in the future, or one whose tombstones are no longer kept.
func (ls *Lister) checkAge(req *ListRequest) error {
	if !req.listsChanges() {
		return nil
	}
	now := ls.Now()
	// A sixteenth of the grace period allows for clock skew, and for purges during the listing.
	recent := req.Since >= now-ls.Retention.Durations().Max.Milliseconds()*15/16
	if req.Since <= now && (recent || ls.Retention.Extended(req.Previous)) {
		return nil
	}
	return fmt.Errorf("%s: %w", time.UnixMilli(req.Since).UTC().Format(time.RFC3339), ErrSince)
}

// omits reports whether the members leave an entry out of a listing with Expiring.
func (l *listing) omits(e *kv.Entry) bool {
	return !derived.Filter{Since: kv.Reading(l.Since), OrVolatile: true}.Selects(e)
}

// onlyForExpiry reports whether a listing of changes has an entry only because it expires. Other replicas may have
// omitted a newer version without a TTL.
func (l *listing) onlyForExpiry(e *peer.ScanEntry) bool {
	return l.Expiring && l.listsChanges() && e.Version.Time < kv.Reading(l.Since) && e.Expires >= l.Since
}

// filterByTime lets the members omit the entries that are too old for [listing.shows].
func (l *listing) filterByTime(ask *peer.ScanRequest, now int64) {
	since := l.Since
	if l.onlyVolatile() {
		since = now
	}
	switch {
	case !l.Expiring:
		ask.Since = kv.Reading(since)
	case since != 0:
		ask.Prefix = derived.VolatileHint(kv.Reading(since))
	}
	continuesPartition := l.Order == peer.ByPartition && bytes.Compare(ask.From, l.ranges[0].Start) > 0
	if since != 0 && continuesPartition {
		ask.Until = min(ask.Until, ask.Partition+maxLead)
	}
}

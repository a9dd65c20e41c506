package watch

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	pageKeys       = 1000
	pageBytes      = 128 << 10 // a stalled watcher keeps the keys of a page
	listTimeout    = 10 * time.Second
	maxExpiryBytes = 8 << 20
	// relistAfter spaces the listings that find expiries which had no timer, in milliseconds.
	relistAfter = 5000
)

// expiries holds when watched keys expire, because an expiry applies no entry.
type expiries struct {
	at      map[string]int64
	bytes   int
	next    int64 // nothing in at is earlier
	dropped int64 // when to list the keys that did not fit; 0 if all did
}

// set schedules a key's expiry, or cancels it.
func (x *expiries) set(key string, e *kv.Entry, now int64) {
	x.remove(key)
	x.add(key, e, now)
}

// add is set for an entry from a listing, which may be outdated. It only brings a timer forward.
func (x *expiries) add(key string, e *kv.Entry, now int64) {
	old, known := x.at[key]
	switch {
	case e.Deleted, e.Expires == 0, known && old <= e.Expires:
		return
	case !known && x.bytes > maxExpiryBytes:
		if at := max(e.Expires, now+relistAfter); x.dropped == 0 || at < x.dropped {
			x.dropped = at
		}
		return
	case !known:
		x.bytes += len(key) + hintOverhead
	}
	x.at[key] = e.Expires
	x.next = min(x.next, e.Expires)
}

func (x *expiries) remove(key string) {
	if _, known := x.at[key]; known {
		delete(x.at, key)
		x.bytes -= len(key) + hintOverhead
	}
}

// expire marks the keys that are due.
func (s *session) expire(now int64) {
	x := &s.expiries
	if x.dropped != 0 && x.dropped <= now {
		x.dropped = 0
		s.relist = true
	}
	if now < x.next {
		return
	}
	x.next = math.MaxInt64
	for key, at := range x.at {
		if at > now {
			x.next = min(x.next, at)
			continue
		}
		x.remove(key)
		if s.watchers.contains([]byte(key)) {
			s.mark(&dirty{key: key, since: now, force: true, cause: causeExpired})
		}
	}
}

// list returns the stored keys of a page that wanted accepts, given req.Since, and schedules the
// expiries in it. A listing can show uncommitted writes, so the keys must still be read.
func (s *session) list(ctx context.Context, req *node.ListRequest, wanted func(*kv.Entry, int64) bool) (keys []string, complete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(listTimeout))
	defer cancel()
	req.Limit = pageKeys
	req.Bytes = pageBytes
	req.Expiring = true
	page, err := s.node.List(ctx, *req)
	listsChanges := req.Since != 0 && req.Since != derived.OnlyVolatile
	if err == nil && listsChanges && page.Complete {
		err = s.checkBackdated(ctx, req.Since)
	}
	if err != nil {
		return nil, false, err
	}
	req.Cursor = page.Cursor
	now := s.node.Now()
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for i := range page.Entries {
		e := &page.Entries[i]
		key := namespace.ID(e.DB).Key(e.Key)
		if !s.watchers.contains(key) {
			continue
		}
		s.expiries.add(string(key), &e.Entry, now)
		if wanted(&e.Entry, req.Since) {
			keys = append(keys, string(key))
		}
	}
	return keys, page.Complete, nil
}

// mayHaveChanged excludes the entries that are listed only because they will expire.
func mayHaveChanged(e *kv.Entry, since int64) bool {
	return e.Deleted || e.Expires == 0 || e.Version.Wall().UnixMilli() >= since-skew.TxnLag.Milliseconds()
}

// checkBackdated returns node.ErrSince if an import has stored keys under their old versions, which a
// listing of changes omits.
func (s *session) checkBackdated(ctx context.Context, since int64) error {
	at, err := s.node.LastBackdated(ctx)
	if err == nil && at >= since {
		return node.ErrSince
	}
	return err
}

// catchUp marks all watched keys that have changed since the session's progress. One listing per
// database serves all watchers. gap is false if no hints were lost, and only expiries are sought.
func (s *session) catchUp(ctx context.Context, gap bool) {
	s.hub.mu.Lock()
	since := s.progress
	prefixes := sharedPrefixes{}
	var keys []string
	for scope, same := range s.watchers.scopes {
		if onlyTaps(same) {
			continue
		}
		if scope.Prefix {
			prefixes.add(scope)
		} else {
			keys = append(keys, scope.stored())
		}
	}
	s.hub.mu.Unlock()
	s.markAll(ctx, keys, gap)
	for db, prefix := range prefixes {
		if gap && s.node.Evicts() { // an eviction leaves no tombstone to list
			s.resync(db)
		} else {
			s.catchUpPrefix(ctx, Scope{DB: db, Key: prefix, Prefix: true}, since, gap)
		}
	}
	s.hub.mu.Lock()
	s.catchingUp = false
	s.hub.mu.Unlock()
}

func (s *session) catchUpPrefix(ctx context.Context, scope Scope, since int64, gap bool) {
	req := node.ListRequest{DB: int(scope.DB), Prefix: []byte(scope.Key), Since: since}
	if scope.DB == anyDB {
		req.DB = node.AllDatabases
	}
	for ctx.Err() == nil {
		keys, complete, err := s.list(ctx, &req, mayHaveChanged)
		switch {
		case errors.Is(err, node.ErrSince):
			s.resync(scope.DB)
			return
		case errors.Is(err, kv.ErrNoScan): // the watchers fail by their own listings
			return
		case err != nil:
			sleep.For(ctx, redialPause)
		default:
			s.markAll(ctx, keys, gap)
			if complete {
				return
			}
		}
	}
}

// resync restarts the prefix watchers of a database with its full state.
func (s *session) resync(db namespace.ID) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.each(func(w *Watcher) {
		if w.Prefix && w.DB == db {
			w.restart(0)
		}
	})
}

// markAll marks keys as the dirty set has capacity for them. gap says that their hints may have been lost.
func (s *session) markAll(ctx context.Context, keys []string, gap bool) {
	var lastValue kv.Version
	if gap {
		lastValue = anyValue
	}
	for {
		now := s.node.Now()
		s.hub.mu.Lock()
		for ; len(keys) > 0 && s.dirtyBytes < maxDirtyBytes/2; keys = keys[1:] {
			s.mark(&dirty{key: keys[0], since: now, force: true, lastValue: lastValue})
		}
		s.hub.mu.Unlock()
		if len(keys) == 0 || !sleep.For(ctx, tickEvery) {
			return
		}
	}
}

// sharedPrefixes has, for each database, the longest prefix that some scopes have in common.
type sharedPrefixes map[namespace.ID]string

func (p sharedPrefixes) add(s Scope) {
	if other, known := p[s.DB]; known {
		s.Key = commonPrefix(other, s.Key)
	}
	p[s.DB] = s.Key
}

func commonPrefix(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

package watch

import (
	"context"
	"errors"
	"math"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// scanRest is the pause between two listings for new followers, in milliseconds.
const scanRest = 1000

// Follower learns which keys of a scope have changed, as a cache must. Unlike a watcher, it has no queue, gets
// no values, and also hears of a write that restores the last reported value, because the cache may hold one
// in between. Its methods run under the hub's lock, so they must neither block nor call the hub.
type Follower interface {
	// Changed reports a committed write of a stored key. The version is zero for an expiry or an eviction.
	Changed(key string, version kv.Version)
	// Deleted replaces Changed for a tombstone. As far as is known, the key has had no value newer than lastValue.
	// If one turns up, the call is repeated.
	Deleted(key string, version, lastValue kv.Version)
	// Lost reports that any key may have changed. If ended is set, no more calls follow.
	Lost(ended bool)
}

// Follow reports the changes of all keys with a prefix, in any database, until ctx ends. It returns once later
// writes are certain to be reported.
func (h *Hub) Follow(ctx context.Context, prefix string, f Follower) error {
	w, err := h.Watch(ctx, Options{Scope: Scope{DB: anyDB, Key: prefix, Prefix: true}, follower: f})
	if err == nil {
		context.AfterFunc(ctx, w.Close)
	}
	return err
}

// ttlScans is the state of the listings that find the TTLs of the keys that existed before their followers.
// A listing visits every partition whatever its prefix, so one serves all followers that are waiting.
type ttlScans struct {
	waiting map[*Watcher]int64 // since when each must hear of expiries
	running bool
	next    int64 // when the next may start
}

// scanForFollowers starts a listing if one is due. The caller holds Hub.mu.
func (s *session) scanForFollowers(ctx context.Context, now int64) {
	scans := &s.ttlScans
	if scans.running || now < scans.next || len(scans.waiting) == 0 {
		return
	}
	followers := scans.waiting
	scans.waiting = map[*Watcher]int64{}
	scans.running = true
	s.hub.running.Go(func() { s.finishScan(followers, s.scanPrefixes(ctx, followers)) })
}

// scanPrefixes lists what the followers' prefixes have in common. That may select far more keys than they do, so
// once it has taken a page for each prefix, it lists them separately instead.
func (s *session) scanPrefixes(ctx context.Context, followers map[*Watcher]int64) error {
	since := int64(math.MaxInt64)
	common := sharedPrefixes{}
	prefixes := map[string]struct{}{}
	for w, started := range followers {
		since = min(since, started)
		common.add(w.Scope)
		prefixes[w.Key] = struct{}{}
	}
	if _, followed := prefixes[common[anyDB]]; followed {
		_, err := s.scanTTLs(ctx, common[anyDB], since, math.MaxInt)
		return err
	}
	if complete, err := s.scanTTLs(ctx, common[anyDB], since, len(prefixes)); complete || err != nil {
		return err
	}
	for prefix := range prefixes {
		if _, err := s.scanTTLs(ctx, prefix, since, math.MaxInt); err != nil {
			return err
		}
	}
	return nil
}

// scanTTLs lists up to a number of pages. It schedules the expiries in them, and marks the keys that have
// expired since a time.
func (s *session) scanTTLs(ctx context.Context, prefix string, since int64, pages int) (complete bool, err error) {
	req := node.ListRequest{DB: node.AllDatabases, Prefix: []byte(prefix), Since: since}
	for ; pages > 0 && !complete && err == nil; pages-- {
		var keys []string
		keys, complete, err = s.list(ctx, &req, isGone)
		s.markAll(ctx, keys, false)
	}
	return complete, err
}

func isGone(e *kv.Entry, _ int64) bool { return e.Deleted }

func (s *session) finishScan(followers map[*Watcher]int64, err error) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.ttlScans.running = false
	s.ttlScans.next = s.node.Now() + scanRest
	for w := range followers {
		switch {
		case err == nil, w.err != nil:
		case errors.Is(err, node.ErrSince):
			w.restart(0)
		default:
			s.remove(w, err)
		}
	}
}

// fieldExpired tells the followers of a hash that one of its fields has expired.
func (s *session) fieldExpired(key []byte) {
	for same := range s.watchers.match(key) {
		for w := range same {
			if w.follower != nil {
				w.follower.Changed(string(key), kv.Version{})
			}
		}
	}
}

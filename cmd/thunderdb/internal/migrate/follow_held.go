package migrate

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// heldKeys remembers up to maxRemembered keys whose expiry is held, so that a release can start with the
// urgent ones instead of searching for them. It may be incomplete or stale. It is safe for concurrent use.
type heldKeys struct {
	mu      sync.Mutex // guards expires
	expires map[key]int64
}

func (h *heldKeys) add(k key, expires int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.expires == nil {
		h.expires = map[key]int64{}
	}
	if len(h.expires) < maxRemembered {
		h.expires[k] = expires
	}
}

// forgetBefore drops the keys that expire before a time, which the source has most likely deleted.
func (h *heldKeys) forgetBefore(at int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.expires, func(_ key, expires int64) bool { return expires < at })
}

// releaseOps returns the ops that release the keys, soonest expiry first.
func (h *heldKeys) releaseOps() (ops []op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	byExpiry := func(a, b key) int { return cmp.Compare(h.expires[a], h.expires[b]) }
	for _, k := range slices.SortedFunc(maps.Keys(h.expires), byExpiry) {
		ops = append(ops, call(k.db, "release", k.name))
	}
	return ops
}

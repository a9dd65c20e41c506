package caspaxos

import (
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// A key that this proposer has just written needs no prepare round (CASPaxos's one-round-trip
// optimization). A majority holds version v, and so refuses anything older. No other node has a
// version between v and its successor, which has the same time and a slightly higher node number.
// So that majority has in effect promised the successor. Only v's proposer uses it, and only once.

// maxFollows is how many rounds in a row need no promises. Each has a Version.Node of its own, and the
// memory store abbreviates only 256 of them. All have the time of the first, so skew.Backdate limits them too.
const maxFollows = 7

// recentWrites remembers the last accepted ballot of recently written keys, by hash.
type recentWrites struct {
	mu    sync.Mutex // guards slots
	slots [1 << 14]recentWrite
}

type recentWrite struct {
	version kv.Version // also identifies the key
	under   Replicas
	follows int
}

func (w *recentWrites) slot(key []byte) *recentWrite {
	return &w.slots[xxhash.Sum64(key)>>32%uint64(len(w.slots))]
}

// follow gives r the successor of its base as ballot, and reports whether that is allowed.
func (w *recentWrites) follow(r *register, under Replicas, now int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := w.slot(r.key)
	next := kv.Version{Time: last.version.Time, Node: last.version.Node + MaxBatch}
	if last.version != r.base.Version || last.under != under {
		return false
	}
	if last.follows == maxFollows || next.Node < MaxBatch {
		return false
	}
	if time.UnixMilli(now).Sub(next.Wall()) > skew.Backdate {
		return false
	}
	if r.base.Deleted && r.base.Expires != 0 { // It has expired by one clock only.
		return false
	}
	for _, q := range r.requests {
		needsLaterTime := q.Version.Time > next.Time // as a renewal does
		isClaim := claim.Is(&q.Entry)                // The key's owner may have to check it.
		if !attempt.Allows(q.Op, next) || needsLaterTime || isClaim {
			return false
		}
	}
	r.ballot = next
	r.follows = last.follows + 1
	*last = recentWrite{}
	return true
}

// remember records that a majority has stored r's ballot.
func (w *recentWrites) remember(r *register, under Replicas) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*w.slot(r.key) = recentWrite{version: r.ballot, under: under, follows: r.follows}
}

// forget ends a key's sequence of rounds without promises.
func (w *recentWrites) forget(r *register) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*w.slot(r.key) = recentWrite{}
	r.follows = 0
}

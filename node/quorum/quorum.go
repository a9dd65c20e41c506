// Package quorum decides when enough replicas have answered, and which answer is the newest. Start with
// [Joint], which counts votes, and [Newest]. Any two majorities of a [Group] have a replica in common. The
// package does no I/O and reads no clock.
package quorum

import (
	"math/bits"

	"github.com/thunderdb/thunderdb/kv"
)

// MaxReplicas is the maximum number of distinct replicas in one operation, across all live ring versions.
const MaxReplicas = 64

// Majority returns the size of the smallest majority of n replicas.
func Majority(n int) int { return n/2 + 1 }

// Need returns how many of n replicas must answer, given the value of [kv.Op.Need] in asked. It returns false
// if asked is invalid or exceeds n.
func Need(asked, n int) (int, bool) {
	switch asked {
	case 0:
		return Majority(n), true
	case kv.All:
		return n, true
	}
	return asked, asked > 0 && asked <= n
}

// Mask is a set of replicas, in which bit i stands for replica i.
type Mask uint64

// Has reports whether replica i is in m.
func (m Mask) Has(i int) bool { return m>>i&1 == 1 }

// With returns m with replica i added.
func (m Mask) With(i int) Mask { return m | 1<<i }

// Count returns how many replicas are in m.
func (m Mask) Count() int { return bits.OnesCount64(uint64(m)) }

// Group is the replicas of one ring version, and how many of them must agree.
type Group struct {
	Of   Mask
	Need int
}

// Joint is a joint quorum, with one group for each live ring version. It requires a quorum in every group.
type Joint []Group

// Reached reports whether the replicas in yes form a quorum in every group.
func (g Joint) Reached(yes Mask) bool {
	for i := range g {
		if (yes & g[i].Of).Count() < g[i].Need {
			return false
		}
	}
	return true
}

// Lost reports whether a quorum is impossible in some group without the replicas in no.
func (g Joint) Lost(no Mask) bool {
	for i := range g {
		if (g[i].Of &^ no).Count() < g[i].Need {
			return true
		}
	}
	return false
}

// Answer is one replica's entry for a key. A zero version means that the replica has no entry.
type Answer struct {
	Replica int
	Entry   kv.Entry
	Full    bool   // whether Entry includes the value
	Mark    uint64 // the Version.Time below which the replica is complete, or 0
}

// Newest returns the index of the answer that supersedes the others, and the replicas that have exactly that
// entry. If no replica has an entry, at is -1 and holders includes them all. answers must not be empty.
//
// Entries that have expired by now, in Unix milliseconds, are changed into tombstones in place, as their stores
// will eventually do. If a store has expired an entry prematurely, another replica's live copy wins.
func Newest(answers []Answer, now int64) (at int, holders Mask) {
	at = -1
	for i := range answers {
		e := &answers[i].Entry
		if e.Expired(now) {
			e.Deleted = true
			e.Value = nil
		}
		if e.Version.IsZero() {
			continue
		}
		switch {
		case at < 0, e.Supersedes(&answers[at].Entry):
			at = i
		case answers[i].Full && !answers[at].Full && !answers[at].Entry.Supersedes(e):
			at = i // Among equal entries, prefer one that includes the value.
		}
	}
	for i := range answers {
		e := &answers[i].Entry
		if at < 0 || sameWrite(e, &answers[at].Entry) {
			holders = holders.With(answers[i].Replica)
		}
	}
	return at, holders
}

func sameWrite(a, b *kv.Entry) bool { return a.Version == b.Version && a.Deleted == b.Deleted }

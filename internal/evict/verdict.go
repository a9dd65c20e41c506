package evict

import "github.com/thunderdb/thunderdb/kv"

// Verdict says what to do with the newest entry that a key's replicas have returned.
type Verdict int

const (
	// Current means that no newer write can have been acknowledged and then evicted.
	Current Verdict = iota
	// Gone means that a majority lacks the entry and will never accept it. The key is absent.
	Gone
	// Expendable means that the entry may be stale, and may be evicted. The key is absent once a
	// tombstone has replaced the entry.
	Expendable
	// Unknown means that the entry may be stale, but must not be lost. More replicas must answer.
	Unknown
)

// Evaluate returns the verdict on newest, given the versions or floors that some of a key's
// replicas have reported. An acknowledged newer write would have left a higher floor on a majority.
func Evaluate(newest *kv.Entry, reported []kv.Version, replicas int) Verdict {
	higher := 0
	expendable := true
	for _, v := range reported {
		if IsFloor(v) && v.Time >= newest.Version.Time {
			higher++
			expendable = expendable && ScopeOf(v).Includes(newest)
		}
	}
	silent := replicas - len(reported)
	majority := replicas/2 + 1
	switch {
	case higher == 0, higher+silent < majority:
		return Current
	case higher >= majority:
		return Gone
	case expendable, newest.Deleted:
		return Expendable
	}
	return Unknown
}

// Final reports whether the verdict needs no answers from further replicas.
func (v Verdict) Final() bool { return v == Current || v == Gone }

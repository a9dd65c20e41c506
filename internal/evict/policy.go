// Package evict holds the rules that let each replica evict keys independently without exposing
// an older value.
//
// A store remembers the highest timestamp that it has evicted from each slice of a partition: its
// floor. For a key that it lacks, it rejects versions up to the floor and reports the floor to
// readers, because it may have held anything up to there. [Evaluate] decides from these reports
// whether another replica's entry is current.
package evict

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Policy selects the entries to evict. Nodes gossip its number.
type Policy uint8

// The policies, named as in Redis.
const (
	None Policy = iota
	AllKeysLRU
	AllKeysLFU
	VolatileLRU
	VolatileTTL
)

// ParsePolicy is the inverse of [Policy.String]. The empty name means None.
func ParsePolicy(name string) (Policy, error) {
	for p := None; p <= VolatileTTL; p++ {
		if name == "" || name == p.String() {
			return p, nil
		}
	}
	return None, fmt.Errorf("unknown eviction policy %q: want noeviction, allkeys-lru, allkeys-lfu, volatile-lru or volatile-ttl", name)
}

func (p Policy) String() string {
	names := [...]string{"noeviction", "allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-ttl"}
	if int(p) >= len(names) {
		return "unknown"
	}
	return names[p]
}

// Scope is the entries that may be evicted. Each scope includes those below it.
type Scope uint8

// The scopes.
const (
	NoKeys Scope = iota
	Volatile
	AllKeys
)

// Scope returns the entries that the policy may evict.
func (p Policy) Scope() Scope {
	switch p {
	case AllKeysLRU, AllKeysLFU:
		return AllKeys
	case VolatileLRU, VolatileTTL:
		return Volatile
	default:
		return NoKeys
	}
}

// Includes reports whether e may be evicted. The cluster's internal keys never are.
func (s Scope) Includes(e *kv.Entry) bool {
	if s == NoKeys || (s == Volatile && e.Expires == 0) {
		return false
	}
	id, _ := namespace.Split(e.Key)
	return id != namespace.Internal
}

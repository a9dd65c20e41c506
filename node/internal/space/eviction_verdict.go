package space

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// IsEvictionFloor reports whether an answer is the eviction floor of a replica that lacks the key.
func IsEvictionFloor(a quorum.Answer) bool { return evict.IsFloor(a.Entry.Version) }

// WithoutEvictionFloors returns the answers that are not floors.
func WithoutEvictionFloors(answers []quorum.Answer) []quorum.Answer {
	if !slices.ContainsFunc(answers, IsEvictionFloor) {
		return answers
	}
	return slices.DeleteFunc(slices.Clone(answers), IsEvictionFloor)
}

// Verdict evaluates the newest entry among the answers. If the key is gone, it makes the miss
// permanent by adopting the others' floors, as they have adopted this node's.
func (c *Evictor) Verdict(key []byte, to *topology.ReplicaPlan, answers []quorum.Answer) evict.Verdict {
	if !slices.ContainsFunc(answers, IsEvictionFloor) {
		return evict.Current
	}
	var newest kv.Entry
	reported := make([]kv.Version, 0, len(answers))
	for _, a := range answers {
		if !IsEvictionFloor(a) && a.Entry.Supersedes(&newest) {
			newest = a.Entry
		}
		if to.Read.Of.Has(a.Replica) {
			reported = append(reported, a.Entry.Version)
		}
	}
	verdict := evict.Gone
	newest.Key = key
	if !newest.Version.IsZero() {
		verdict = evict.Evaluate(&newest, reported, to.Read.Of.Count())
	}
	if verdict == evict.Gone {
		c.AdoptFloor(key, answers)
	}
	return verdict
}

// AdoptFloor raises this node's floor to the highest one among the answers, and returns that.
func (c *Evictor) AdoptFloor(key []byte, answers []quorum.Answer) (highest kv.Version) {
	for _, a := range answers {
		if IsEvictionFloor(a) && a.Entry.Version.Compare(highest) > 0 {
			highest = a.Entry.Version
		}
	}
	if c.Cache != nil {
		c.Cache.RaiseFloor(key, highest.Time)
	}
	return highest
}

// HasAnswered reports whether a replica is among the answers.
func HasAnswered(answers []quorum.Answer, replica int) bool {
	return slices.ContainsFunc(answers, func(a quorum.Answer) bool { return a.Replica == replica })
}

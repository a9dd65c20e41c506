package pebblekv

import "github.com/thunderdb/thunderdb/internal/store/derived"

var _ derived.AbilitySource = (*Store)(nil)

// Abilities implements [derived.AbilitySource].
func (s *Store) Abilities() derived.Abilities {
	return derived.Abilities{
		Index: indexes{s}, Summaries: summaries{s}, Dropper: dropper{s}, Claims: claimKeeper{s}, Stats: statistics{s}, Tasks: storeTasks{s},
	}
}

package derived

import (
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/internal/vocab/diskstats"
	"github.com/thunderdb/thunderdb/kv"
)

// Abilities is what the disk store offers its node beyond the interfaces of package kv. A field is nil if a store
// lacks that ability. All stay valid for the life of the store, and are safe for concurrent use.
type Abilities struct {
	Index     Index
	Summaries Summaries
	Dropper   ability.Dropper
	Claims    ability.ClaimKeeper
	Stats     diskstats.Source
	Tasks     task.Source // the store's own background tasks
}

// AbilitySource is a store that has [Abilities]. A wrapper of a store must forward its method.
type AbilitySource interface{ Abilities() Abilities }

// AbilitiesOf returns the abilities of a store. An [IndexSource], [SummarySource] or [ability.Dropper] offers
// a single one, which takes precedence, so that a wrapper can replace it.
func AbilitiesOf(store kv.Store) Abilities {
	var found Abilities
	if source, ok := store.(AbilitySource); ok {
		found = source.Abilities()
	}
	if source, ok := store.(IndexSource); ok {
		found.Index = source.ChangeIndex()
	}
	if source, ok := store.(SummarySource); ok {
		found.Summaries = source.Summaries()
	}
	if dropper, ok := store.(ability.Dropper); ok {
		found.Dropper = dropper
	}
	return found
}

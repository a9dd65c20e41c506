// Package feature names the changes to stored and replicated data that a cluster enables once
// all its members support them. Package node/internal/upgrade negotiates the level.
//
// To add a feature, give it a level above that of the last release, raise [Supported] to it,
// and check the level before writing or sending anything that an older build would misread.
package feature

import (
	"errors"
	"fmt"
)

// Level is a version of the peer protocol's extensions and of the stored formats. Each level
// includes those below it. Release 5c5d0bd is at level 0.
type Level = uint32

// Supported is the highest level that this build implements.
const Supported Level = 1

// The level that each feature needs.
const (
	// TombstoneConditions lets a condition refer to the version of a deleted or expired key.
	TombstoneConditions Level = 1
	// EarlyCollection purges tombstones before they are four hours old.
	EarlyCollection Level = 1
	// RecoveredEntries exempts the entries of a recovered store from GC thresholds.
	RecoveredEntries Level = 1
	// ExactlyOnce adds tickets, traces and barriers to the peer protocol.
	ExactlyOnce Level = 1
	// Namespaces stores keys outside database 0; see package namespace.
	Namespaces Level = 1
	// KeyRanges adds sorted scans and key counts to the peer protocol.
	KeyRanges Level = 1
	// Flush deletes a whole database with one timestamp.
	Flush Level = 1
	// Eviction lets replicas evict keys, and answer with eviction floors.
	Eviction Level = 1
	// PromisePages changes how replicas save their CASPaxos promises.
	PromisePages Level = 1
	// Collections adds hashes, lists, sets and sorted sets, and the HyperLogLog commands.
	Collections Level = 1
	// Scripts runs Lua scripts at coordinators and stores them in internal keys.
	Scripts Level = 1
	// Transactions adds claims, the journal, large collections and the executor's lane.
	Transactions Level = 1
	// Watch adds subscriptions to changes to the peer protocol.
	Watch Level = 1
)

var (
	// ErrDisabled is returned for an operation that needs a level which the cluster has not
	// enabled. Nothing was applied.
	ErrDisabled = errors.New("feature not enabled")
	// ErrTooNew is returned for a store or a cluster that needs a newer build.
	ErrTooNew = errors.New("a newer version of ThunderDB is required")
)

// CheckFormat returns ErrTooNew if a saved record's format is above the newest that this build
// reads. Records without a format field have format 0.
func CheckFormat(format, newest int) error {
	if format > newest {
		return fmt.Errorf("%w: the record has format %d, and this build reads up to %d (see docs/upgrading.md)", ErrTooNew, format, newest)
	}
	return nil
}

// Checker is a node that knows its cluster's level.
type Checker interface {
	// CheckFeature returns nil if a level is enabled. what names the operation in the error.
	CheckFeature(level Level, what string) error
}

// Check calls node's CheckFeature. A node that is not a [Checker] has every level enabled: the
// exported Node interfaces of the protocol packages cannot require the method.
func Check(node any, level Level, what string) error {
	if level == 0 {
		return nil
	}
	if c, ok := node.(Checker); ok {
		return c.CheckFeature(level, what)
	}
	return nil
}

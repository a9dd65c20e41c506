// Package feature names the changes to stored and replicated data that a cluster enables once
// all its members support them. Package node/internal/member negotiates the level.
//
// To add a feature, give it a level above that of the last release, raise [Supported] to it,
// and check the level before writing or sending anything that an older build would misread.
// An operator can hold the level and roll back, so that also applies to what a node saves only for itself.
//
// The package also knows the version numbers of releases.
package feature

import (
	"errors"
	"fmt"
)

// Level is a version of the peer protocol's extensions and of the stored formats. Each level
// includes those below it. Release 5c5d0bd is at level 0, 85f0f7e at level 1, and 1fd8338 and d0a25a59 at level 2.
type Level = uint32

// Supported is the highest level that this build implements.
const Supported Level = 3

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
	// CutOffReplies lets a peer reply say that its sender reaches no majority.
	CutOffReplies Level = 2
	// Namespaces stores keys outside database 0; see package namespace.
	Namespaces Level = 1
	// KeyRanges adds sorted scans and key counts to the peer protocol.
	KeyRanges Level = 1
	// Flush deletes a whole database with one timestamp.
	Flush Level = 1
	// Eviction lets replicas evict keys, and answer with eviction floors.
	Eviction Level = 1
	// PromiseCeiling lets replicas save one upper bound instead of each CASPaxos promise.
	PromiseCeiling Level = 2
	// Collections adds hashes, lists, sets and sorted sets, and the HyperLogLog commands.
	Collections Level = 1
	// FieldExpiry adds the formats and commands of hashes with field TTLs.
	FieldExpiry Level = 2
	// Scripts runs Lua scripts at coordinators and stores them in internal keys.
	Scripts Level = 1
	// Transactions adds claims, the journal, large collections and the executor's lane.
	Transactions Level = 1
	// Watch adds subscriptions to changes to the peer protocol.
	Watch Level = 1
	// LegacyKeys guarantees that keys which start with the namespace marker are stored escaped.
	LegacyKeys Level = 2
	// LargeAnswers lets the journal hold results that do not fit into one message.
	LargeAnswers Level = 2
	// LargeTransactions lets the members' memory limit a transaction's arguments, keys and writes.
	LargeTransactions Level = 2
	// RestoreAsking adds the command RESTORE-ASKING.
	RestoreAsking Level = 2
	// Tracking lets a job report how it has used its keys, for client-side caching.
	Tracking Level = 2
	// Geo adds the geo commands.
	Geo Level = 2
	// LargeValues lets the default value limit exceed 1 MiB.
	LargeValues Level = 2
	// CursorHistory adds the cluster's identity to the cursors of watches.
	CursorHistory Level = 2
	// Sentinel adds heartbeats to the peer protocol. They go to each member that supports the level.
	Sentinel Level = 2
	// Roster adds queries about Redis clients to the peer protocol. They go to each member that supports the level.
	Roster Level = 2
	// MajorityCollection adds marks, with which a majority of the replicas can purge tombstones.
	MajorityCollection Level = 2
	// CompactRing sends ring records as differences, and the members' progress run-length encoded.
	CompactRing Level = 2
	// Notifications adds keyspace events to the answers of commands, and their messages to the peer protocol.
	Notifications Level = 2
	// Journals adds the transaction journals other than 0, and handoffs between them.
	Journals Level = 2
	// SlotRanges lets a job limit its listings to a range of hash slots.
	SlotRanges Level = 3
	// Layouts lets a ring's record name a layout.
	Layouts Level = 3
	// AtomicCommands lets an executor run plain operations on several keys, for MSET, MGET and DEL.
	AtomicCommands Level = 3
	// Cancellation lets a ring's record cancel the versions before it.
	Cancellation Level = 3
	// SlowNodes adds timed probes to the peer protocol, and lets a reply say that its sender is slow.
	SlowNodes Level = 3
	// RefillFloors guarantees that a restarted replica loads the promise floor of its repaired partitions.
	RefillFloors Level = 3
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
		return fmt.Errorf("%w: the record has format %d, and this build reads up to %d (see docs/operate/upgrade.md)", ErrTooNew, format, newest)
	}
	return nil
}

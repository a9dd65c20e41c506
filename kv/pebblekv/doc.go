// Package pebblekv implements ThunderDB's disk store, a durable [kv.Store] built on Pebble. Start with [Open],
// and see [Options] for the settings.
//
// Unless [Options].NoSync is set, a write that [Store.Apply] has acknowledged survives a crash of the process
// or the machine, and [Store.Get] never returns a write before it is durable. Disk errors do not terminate the
// process: calls fail while the store reopens its database in the background.
//
// Each store has its own directory, which contains:
//
//	FORMAT    the format version and the number of partitions
//	SYNCED    how much of the logs and the MANIFEST was synced, with checksums
//	DAMAGE    the damage that was found, and the progress of its repair
//	damaged/  the files that were set aside because of damage
//	LOCK      locked while a process has the store open
//	HOLDER    the ID and host of that process, for error messages
//	pebble/   the Pebble database
//
// Damage to a table closes the partitions that it affects: their keys fail with
// [kv.ErrCorrupt] until the node has repaired them. Other damage fails [Open].
// A store whose directory is deleted, moved or replaced rejects writes with [kv.ErrUnavailable].
//
// Large values are stored in SSTables like all others, because Pebble's value separation is still experimental.
package pebblekv

// Package antientropy finds and repairs differences between replicas. Start with [Exchange] and [Pull], which
// compare two replicas and copy missing or newer entries. A [Repairer] runs such exchanges in the background.
// [Trees] maintains a [Digest] of each partition, so that equal partitions can be skipped.
//
// The package guarantees the following:
//
//   - Once a partition is reported as done, the destination has every entry that the source had when the
//     exchange began, or a newer version.
//   - Every difference, whatever its cause, is detected once the digests of all partitions have been
//     recomputed.
//   - No entry is removed, or replaced by an older one.
package antientropy

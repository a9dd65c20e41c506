// Package recent finds the differences between two replicas among their recent entries, and proves that there are no
// others. Its cost follows the number of writes since the oldest difference, not the size of the partition.
//
// One attempt takes one round trip for many partitions:
//
//  1. Each replica takes a snapshot, and lists the keys that were written since some time.
//  2. Each looks up the keys of both lists in its snapshot.
//  3. The shares of these entries are subtracted from the snapshots' digests. If the remainders of a bucket are equal,
//     so are all its other entries. Comparing the listed entries then has the same result as comparing all.
//
// The proof depends neither on clocks nor on the index: an incomplete list leaves unequal remainders. Concurrent writes
// do not disturb it, because they are recent. window.go chooses the time for each attempt. A bucket that stays unproven
// must be walked, and replicas take turns at that (turns.go).
//
// A walk is also needed if a difference is older than the change index, if the lists exceed 16,384 keys or 1 MiB, or if
// a replica has no disk store.
package recent

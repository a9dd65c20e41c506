// Package keyscan divides a database into the pages of Redis's SCAN, whose cursor is an integer.
//
// A scan visits the partitions in ascending order, and each of them in one of two orders:
//
//   - In key order, a page is a seek in the store. A key does not fit into a cursor, so the cursor has a fingerprint of
//     the next key, and the node keeps that key as a bookmark.
//   - In hash order, the cursor is the position itself, but every page reads the whole partition.
//
// The key of a fingerprint comes from the first of these that has it: the client's previous page, the bookmarks of
// all nodes, and a listing of the partition. If there is no such key, or more than one, the partition starts again in
// hash order. That repeats keys, but needs no state, so a scan terminates even if every bookmark is lost.
//
// docs/design/replication.md states the probability that a fingerprint leads to a wrong key.
package keyscan

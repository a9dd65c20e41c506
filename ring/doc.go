// Package ring maps a key to the cluster members that store it.
//
// It is not public API. Applications use the packages client, server, kv and backup instead.
//
// Each key is hashed to a partition, and each partition is assigned to one or more members, called its
// replicas. The first replica is the partition's owner. Describe the cluster in a [Record], and pass it to
// [New]. Then use [Ring.Partition] and [Ring.Replicas] to locate a key.
//
// The assignment is deterministic. The same record gives the same assignment on every machine, whatever the
// order of its members. It does not depend on time, randomness, map iteration order or floating-point rounding.
package ring

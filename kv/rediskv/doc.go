// Package rediskv implements a [kv.Store] that keeps a node's entries in a Redis server or a Redis Cluster.
// Start with [Open]. A Lua script compares versions and writes each entry atomically, so an older write can
// never overwrite a newer one.
//
// # Data layout
//
// A store touches only the keys of its namespace, which is the node's name. Each partition is a Redis hash
// that maps keys to entries encoded by [kv.AppendEntry]. The partitions are divided into groups. The Redis
// keys of a group G share a hash tag, so they are in one Cluster slot, and one script can update them all:
//
//	thunderdb:{NAME}:lease      the process that holds the namespace (see below)
//	thunderdb:{NAME}:until      when the lease expires, if it has no TTL
//	thunderdb:{NAME}:format     layout version, number of partitions, number of groups
//	thunderdb:{NAME}:beat       counter that each lease renewal increments
//	thunderdb:{NAME}:meta       hash: metadata
//	thunderdb:{NAME/G}:pN       hash: the entries of partition N
//	thunderdb:{NAME/G}:count    hash: number of entries; number and size of live keys without expiry
//	thunderdb:{NAME/G}:expiry   sorted set: keys that will expire, by expiry time
//	thunderdb:{NAME/G}:second   hash: bytes that expire in each second, and in each 32 seconds
//	thunderdb:{NAME/G}:page     hash: bytes that expire in each 1024 seconds
//	thunderdb:{NAME/G}:mark     the group's own renewal counter (Cluster only)
//
// A standalone server has one group, so that one script call can write many keys. A Cluster has 128 groups,
// whose slots are spread evenly.
//
// A hash per partition uses less memory than a Redis key per entry, and needs no separate index that could
// get out of sync. In Redis 7.0, a plain 36-byte key with a 36-byte value takes 155 bytes. With 43 more bytes
// for the version, flags and content type, it takes 185 bytes as a hash field, or 202 as a plain key. A
// sorted set to keep the keys in order would raise those figures to 330 and 364.
//
// Hashes are unordered, so a scan first fetches all of the partition's keys, without their values, and sorts
// them locally. In a store with a million keys, a partition has about 240. Listing a partition with 100,000
// keys blocks the server for about 30 ms.
//
// # Guarantees
//
// Durability depends on the server's configuration, which a client cannot vouch for, so Store does not
// implement [kv.Durable]. If the server restarts empty, is rolled back or is flushed, the store fails
// permanently (see [kv.LossNotifier]), and the next store opened there finds no metadata. The store checks
// for such a loss before it trusts any reply from a restarted server, and never reports a key as missing
// because the server was flushed.
//
// A loss goes undetected if it affects only writes made since the last lease renewal, at most 2 s earlier.
// That can happen after a failover, or after a machine crash with appendfsync everysec.
//
// The server must be Redis 7.0 or newer, or a compatible one such as Valkey, because deleting from a full
// server requires script flags. The store refuses to use a server that evicts keys without a TTL
// (maxmemory-policy allkeys-*), even if that policy is set later. See eviction.go.
//
// Only one process at a time may use a namespace. It holds a lease that expires 6 s after the last renewal. A
// standalone server rejects writes from anyone but the lease holder, so a process that resumes after a long
// pause cannot change anything.
//
// In a Cluster, the scripts that write entries cannot read the lease, because it is in another slot. Instead,
// the process checks the lease against its own clock before it sends a write. If it is suspended between
// those two steps, and another process takes the namespace meanwhile, that one write still goes through. Like
// any other write, it takes effect only if it supersedes the stored entry.
package rediskv

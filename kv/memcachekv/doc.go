// Package memcachekv implements a [kv.Store] that keeps a node's entries in one or more Memcached servers.
// Start with [Open].
//
// The store keeps the newest entry of each key. If a server drops that entry, the key reads as missing. An
// older entry that had already been superseded does not reappear, unless it is applied again.
//
// # Data layout
//
// A store touches only the items of its namespace, which is the node's name. Names and keys that Memcached
// would reject are encoded in base64 or hashed.
//
//	thunderdb:lease.NAME    on each server: the process that holds the namespace
//	thunderdb:mark.NAME     on each server: its mark, the key prefix of its entries
//	thunderdb:record.NAME   on the first server: the list of servers, their marks,
//	                        and the metadata
//	thunderdb:spare.NAME    on the first server, with -M: memory reserved for the next record
//	MARK.KEY                a key's entry, on the server that the key hashes to
//
// Entries are encoded by [kv.AppendEntry]. They are replaced and purged with Memcached's compare-and-swap
// (CAS), so only if they have not changed since they were read.
//
// # Data loss
//
// Each server has a random mark, which prefixes the keys of its entries. If the server loses its mark,
// because it was restarted or flushed or its address now leads to another server, the store assigns a new
// one. Any entries that this server still has, or later comes back with, are then unreachable. Entries on the
// other servers are not affected.
//
// The record on the first server lists the expected mark of each server, so no entries can outlive the
// metadata. If the record is missing when a store opens, the metadata and all entries are lost. An open store
// keeps the record in memory, and restores it if it disappears.
//
// [Store.Truncate] gives every server a new mark. The old entries occupy memory until the server evicts them
// or, with -M, until it is flushed.
//
// As in any cache, an evicted entry leaves no trace, so the store then accepts a replay of an older write of
// that key. A node on this store can therefore lose acknowledged writes, and can return an older value that
// was sent again after an eviction. A server started with -M evicts nothing, and rejects writes instead.
//
// Keys are assigned to servers by their hash and the order of the server list. Opening a namespace with a different
// list fails, because that would hide entries, and a later change could expose them again when they are stale.
//
// # Limits
//
// Memcached cannot list its keys, so Store is not a [kv.Scanner], and does not support listings, exports,
// snapshots, rebalancing or repair. It cannot count or expire entries either, and is not [kv.Durable]. A full
// server with -M may reject deletes like any other write, because Memcached allocates the new item before it
// frees the old one. It may also reject metadata that has grown a lot.
//
// When a partition moves to a node on this store, the node never asks the previous owners for its keys,
// because a missing key may have been evicted rather than never received. The moved keys therefore read as
// missing on that node until they are written again.
//
// Only one process at a time may use a namespace. It holds a lease that expires 6 s after the last renewal.
//
// Memcached must be version 1.6.13 or newer, because older versions cannot delete an item with CAS. It must
// support CAS (no -C), the text protocol (no -B binary or -S) and items of 128 KiB, and must not require TLS
// (-Z) or a password (-Y).
package memcachekv

// Package kv defines the contract between a node and its storage: versioned entries, the operations on them,
// and the guarantees that a store must provide.
//
// Start with [Entry] and [Store]. The built-in stores are in the packages memorykv, pebblekv (disk), rediskv
// and memcachekv. To write your own, follow docs/use/own-store.md, and test it with package kvtest. [Op] and
// [Result] describe requests to a node, so a store does not need them.
//
// Applying entries is idempotent and commutative. For each key, a store ends up with the entry that
// supersedes all others (see [Entry.Supersedes]), no matter how often or in which order the entries arrive.
package kv

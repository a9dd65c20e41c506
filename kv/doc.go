// Package kv is the contract between a node and its store: versioned entries, the operations on
// them, and what a [Store] promises. The stores are the packages memorykv, pebblekv (disk), rediskv
// and memcachekv. To write another, see docs/use/own-store.md.
//
// It promises that applying entries is idempotent and commutative. For each key a store ends
// up with the entry that [Entry.Supersedes] all others, in whatever order they came, and
// however often.
package kv

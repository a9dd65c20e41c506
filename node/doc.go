// Package node is one node of the cluster. It coordinates the operations on keys that it is a
// replica of, and forwards all others to a node that is.
//
// It guarantees that
//
//   - an acknowledged write is stored on a quorum under every live ring version;
//   - a read returns the newest write that was acknowledged before it began, or a later one;
//   - an unknown outcome is an error, never a missing key or a success.
//
// A request takes this path:
//
//	Do ── ring: who holds the key ─┬─ this node: coordinate
//	                               └─ another: peer.Client ⇒ Serve ── coordinate
//
//	coordinate ── quorum: how many ─┬─ this node: replica ── kv.Store
//	                                └─ others: peer.Client ⇒ Serve ── replica ── kv.Store
//
// A write goes through route.go, coordinate.go, write.go, evaluate.go and replicate.go, and a read through
// get.go and quorum_read.go after coordinate.go. Dependent writes go through conditional.go to internal/caspaxos.
// Concurrent writes share a round (group.go). dispatch.go retries failed operations, once resolve.go has
// shown that this is safe. compat.go has the fallbacks for older feature levels.
//
// Everything else is in packages under internal: listing, keycount and flush (exported by keyspace.go),
// bulk and seed (load.go), admin and recovery (admin.go), monitor (status.go), eviction and retention.
package node

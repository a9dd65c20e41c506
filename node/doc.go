// Package node is one node of the cluster. It coordinates the operations on keys that it is a
// replica of, and forwards all others to a node that is.
//
// It promises that
//
//   - a write that it reports as done is held by enough replicas under every live ring
//     version;
//   - a read returns the newest write that was acknowledged before it began, or a later one;
//   - what could not be decided is an error. It is never reported as absent, or as done.
//
// A request takes this path:
//
//	Do ── ring: who holds the key ─┬─ this node: coordinate
//	                               └─ another: peer.Client ⇒ Serve ── coordinate
//
//	coordinate ── quorum: how many ─┬─ this node: replica ── kv.Store
//	                                └─ others: peer.Client ⇒ Serve ── replica ── kv.Store
//
// To follow a write, read route.go, coordinate.go, write.go and replicate.go, in this order.
// To follow a read, read get.go and collect.go after coordinate.go. Writes that depend on their
// key's value go through conditional.go to internal/caspaxos. Concurrent writes share a round
// (group.go). Failed operations are retried by dispatch.go, once resolve.go has shown it safe.
package node

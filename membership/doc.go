// Package membership uses gossip to track which nodes are up, their addresses, and a small amount of metadata
// about each. The nodes that gossip with each other are called the pool. It includes nodes that are not members
// of the ring, such as those waiting to join.
//
// Applications use the packages client, server, kv and backup instead. This package can change in any release.
//
// Create a [Pool] with [New], and call [Pool.Run]. [Pool.View] returns a snapshot of all nodes, [Pool.Watch]
// signals changes, and [Pool.Update] changes this node's [NodeMeta]. Views are eventually consistent, so nodes
// may briefly disagree. [Timing] controls how quickly changes spread and failures are detected.
//
// The package wraps hashicorp/memberlist, which implements SWIM (Das, Gupta and Motivala, 2002) with the
// Lifeguard extensions (Dadgar et al., 2017). It adds these guarantees:
//
//   - Views are immutable, and can be read from any goroutine without blocking.
//   - Nodes find each other again after a network partition, however long it lasts.
//   - Nodes of different clusters never join the same pool.
//   - A node whose name is already in use finds that out before it serves requests, provided that it can reach
//     the pool; see [Pool.Joined].
//   - A node that restarts at a new address keeps its place in the pool.
package membership

// Package node implements one node of a ThunderDB cluster. It routes each operation to a replica of its key,
// which coordinates it, and retries the operation if that is safe.
//
// Applications use the packages client, server, kv and backup instead. This package may change in any release.
//
// Create a [Node] with [New], start it with [Node.Run], and submit operations with [Node.Do] or [Node.DoAll].
// To embed ThunderDB in a program, use package server, which also sets up the store, gossip and listeners.
//
// At the default consistency, a node guarantees that:
//
//   - an acknowledged write is stored on a quorum in every ring version that is in use (there are several
//     during a rebalance);
//   - a read returns the newest write that was acknowledged before it began, or a later one;
//   - an unknown outcome is reported as an error, never as a missing key or a success.
//
// # The path of a PUT
//
//  1. Package service calls [Node.Do], or [Node.DoAll] for a batch (route.go). If a transaction is
//     using the key, package txn performs the write instead.
//  2. route.go chooses the coordinator: the key's first replica that is healthy. A replicated write at the
//     default consistency gets a ticket, by which its outcome can be found out later (ticket.go).
//  3. If that replica is another node, package peer sends the write to its [Node.Serve] (serve.go).
//  4. Package node/internal/coordinator gives the write a version, and sends it to all replicas. Its comment
//     lists those steps.
//  5. On each replica, package node/internal/replica applies the entry to the [kv.Store]. The other nodes receive it
//     through [Node.Serve] too.
//  6. If the write has failed, dispatch.go retries it at another replica or under a newer ring. If its
//     outcome is unknown, resolve.go first finds that out.
//
// A read takes the same path, but this node coordinates it if it is any of the key's replicas.
//
// # The other files
//
//   - node.go assembles a node, and run.go runs it. Package topology describes how it joins and leaves the
//     ring, and package maintenance how its replica is repaired.
//   - transactions.go, watch.go, notify.go, observers.go, publish.go and question.go serve the packages that run on
//     top of a node, such as txn and service/watch.
//   - level.go checks feature levels, and serves the migration of older stores.
//
// Other features are in packages under internal, such as listing (exported by keyspace.go), bulk (load.go),
// admin and recovery (admin.go), and monitor (status.go).
package node

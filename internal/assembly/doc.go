// Package assembly builds a running node from its parts, and decides what happens when the node exits. Package server
// and the simulations in node/nodetest both use it, so they differ only in the network, the clock and the store.
//
// [New] connects the node, the engines and the client protocols (process.go). [Process.Run] starts and stops them in
// order (run.go). [Join] says whether the node may create a cluster (join.go). When Run returns an error, [Decide] says
// whether the node restarts, and what happens to its store (restart.go).
//
// # How a node joins
//
//  1. Bind. The server opens its listeners, and chooses the addresses that it announces (server/instance.go,
//     server/announce.go).
//  2. Open the store. The store holds the node's storage ID and its ring state, if the node has been a member
//     (server/store.go, node/node.go).
//  3. Gossip. The pool contacts the seeds, and checks that the node's name is free (membership/join.go). A node without
//     seeds listens for a cluster that expects it (membership/call.go). If there is no cluster, one node creates it
//     (node/topology/founding.go).
//  4. Admission. A member sees the new node in gossip, and proposes a ring that includes it
//     (node/topology/reconcile.go).
//  5. Vote. A majority of the current members accepts that ring by Paxos (node/topology/propose.go). From then on,
//     writes need a quorum in both rings.
//  6. Copy. The node compares each of its partitions with the earlier replicas (node/topology/sync.go), and fetches
//     the entries that it lacks (node/maintenance/transfer.go). It writes them to its store through package replica.
//  7. Ready. When all members have copied their data, they switch reads to the new ring (node/topology/progress.go).
//     The node reports that it is ready once it holds all its replicas (node/internal/monitor/ready.go).
//
// Package topology explains why steps 4 to 7 lose no write. Package node describes the path of a request.
package assembly

// Package assembly builds a running node from its parts, and decides what happens when the node exits. Package server
// and the simulations both use it. A simulation replaces only the network, the clock, the store and sometimes gossip.
//
// A [Process] is one run of a node, from its start until it stops or restarts; one program can run several in turn. It
// has the node, the client protocols, and the parts between them, such as transactions and watches.
//
// [New] connects those parts (process.go). [Process.Run] starts and stops them in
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
//     the entries that it lacks (node/internal/maintenance/transfer.go, package node/internal/antientropy). They reach
//     its store through node/internal/replica/compare.go.
//  7. Ready. When all members have copied their data, they switch reads to the new ring (node/topology/progress.go).
//     The node reports that it is ready once it holds all its replicas (node/internal/monitor/ready.go).
//
// Package topology explains why steps 4 to 7 lose no write. Package node describes the path of a request.
package assembly

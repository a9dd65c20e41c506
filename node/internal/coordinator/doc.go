// Package coordinator runs reads and writes on the replicas of their keys. A node coordinates only keys of
// which it is a replica; package node routes each operation to such a node, and retries it if that is safe.
//
// An acknowledged write is on a quorum of every live ring, and a read returns nothing older than that. A
// write that a replica may hold is never reported as certainly failed. docs/design/replication.md explains
// the protocol.
//
// # The path of a PUT
//
//  1. [Coordinator.One] or [Coordinator.All] takes the call (coordinate.go). Concurrent small writes of all
//     kinds are gathered into one call first (group.go).
//  2. The call is divided into runs, whose operations share their rounds (run.go). Each run is a read, a write
//     to the only replica, a quorum write or Paxos (path.go).
//  3. A quorum write locks its key (lock.go), and gets a version above the key's current one (write.go).
//     evaluate.go computes the new entry and the client's result, and replicate.go plans the replicas. Several
//     writes of one key become one entry (keys.go finds them).
//  4. A round sends the entry to all replicas (round.go), in one of four orders (order.go). It calls
//     [replica.Replica.Serve] for this node. For the others, package peer calls it on their node.
//  5. Package replica applies the entry to its store.
//  6. A tally counts the answers. It decides the outcome, and which replicas have missed the entry and get
//     it later by hinted handoff (tally.go).
//
// # The other paths
//
//   - A write to the only replica needs no round, and calls [replica.Replica.Apply] (write_alone.go, or
//     replicate.go for a run of plain writes).
//   - A conditional write or an update runs in package caspaxos. conditional.go sends its prepare and
//     accept rounds, and promises.go evaluates the answers to a prepare round. mixed.go adds the plain
//     writes of the same run to the first accept round. prevote.go holds back a prepare round that has no quorum.
//     offer.go decides when an offer replaces the prepare round, and offer_round.go sends it. direct_claims.go
//     lets an executor's node do that for keys that it does not own.
//   - A read (get.go) asks a quorum (quorum_read.go), checks that no cache has evicted the key (evict_read.go), and
//     repairs the newest entry if too few replicas hold it (read_repair.go). getall.go reads many keys at once.
//     direct.go does that for keys of which this node need not be a replica.
//   - maintenance.go and spread.go serve package node/internal/maintenance. They give a key a new version, purge
//     tombstones, and replicate an entry that a repair could not deliver. damaged.go adds damaged replicas to such a round.
//
// # The other files
//
//   - transport.go sends calls to members, and call.go pools them. Package node shares both.
//   - signals.go collects the signals by which package ranking orders the members.
//   - trust.go decides whether a write may rely on the local copy instead of a quorum read.
//   - admit_values.go limits the memory of writes to large values, and large_value.go avoids sending one twice.
//   - ticket_extend.go gives a forwarded write more time, and errors.go classifies failures.
package coordinator

// Package topology decides which versions of a cluster's ring are in force, and how the
// next one comes about.
//
// A ring says which members hold which partitions. It changes when a node joins or leaves,
// when a member is forgotten or replaced, and when the number of replicas changes. Clients
// read and write meanwhile. The package promises that
//
//   - a change loses or hides no acknowledged write, as long as fewer than a majority of a
//     partition's replicas lose their stores;
//   - no two rings have the same number.
//
// This is how n4 joins n1, n2 and n3. Time goes to the right:
//
//	          ring 1   |          rings 1 and 2 are live            |  ring 2
//	-------------------+---------------+---------------+------------+-----------
//	step      vote     |  acknowledge  |  synchronize  |  done      |  clean up
//	writes    ring 1   |  a majority of ring 1, and one of ring 2   |  ring 2
//	reads     ring 1   |  ring 1       |  ring 1       |  ring 2    |  ring 2
//
// The steps are:
//
//   - Vote: n1 proposes ring 2, which has all four, and a majority of ring 1 accepts it. n4
//     empties its store before it knows ring 2.
//   - Acknowledge: a member says "ack 2" when it knows ring 2, and none of its requests that
//     began under ring 1 alone is running.
//   - Synchronize: each replica copies what it lacks from the replicas under ring 1, and says
//     "sync 2". A node that knows only ring 1 is refused from now on: this is the fence.
//   - Done: a member reads from ring 2 when all have said "sync 2", and says "done 2" when
//     its earlier requests have ended. When all have said that, ring 1 is dropped.
//   - Clean up: n1, n2 and n3 delete the partitions that they do not hold any more.
//
// # Rules
//
//  1. Immutable versions ([ring.Record]). A version of the ring never changes. A member is a
//     name and the identity of its store. A node that comes back with another store is
//     another member. An identity that was removed never returns, unless all others are lost
//     before it has left, or its leave is cancelled. Records name it only while it is in a live version. Later its node
//     knows by itself that it was a member (removed.go).
//
//  2. Consensus: one instance of Paxos for each version (paxos.go, propose.go). A majority of
//     the members of version v decides on v+1. A member that knows v+1 does not vote on it any
//     more, but passes it on. Any member may propose; the first by name does so first. Nodes
//     that come together join together. One change follows the other, but a member can be
//     forgotten at any time (reconcile.go). A new node waits while a member is down, and then
//     takes its place (replace.go).
//
//  3. Joint quorums, as in raft (state.go). Several versions may be live. Writes need a
//     majority of the replicas under each of them. Reads use one version.
//
//  4. Progress (progress.go). Each member reports three versions, which only rise: ack, sync
//     and done, as above. "All" are the members of all live versions up to v. Nobody waits for
//     members that the newest version forgets. Synchronizing does not wait for members that are
//     down, either (bypass.go). But all have to acknowledge v before it is read.
//
//  5. Intersecting quorums (sync.go). To synchronize v, a replica compares each of its
//     partitions with N-W+1 replicas under every version since the one that is read. So it
//     meets every acknowledged write. It skips partitions that have the same replicas in all
//     those versions. Versions are synchronized in order. All members of v
//     have to, and none of them may be forgotten, before v is read. Once one node reads v,
//     the others follow. A full node may skip partitions that it already holds ([Task.Optional]).
//
//  6. The fence ([State.RefusesWrite], [State.RefusesRead]). A replica that has compared a
//     partition for v, or was compared with, refuses requests of nodes that do not know v.
//     Their writes could be missed.
//
//  7. No old entries (update.go, sync.go). A node empties a partition that it is to hold
//     before it knows the version that says so. It deletes a partition that it does not hold
//     any more when one version is live, and no request uses the partition. Entries that may
//     be the last copy are merged instead (leftovers.go).
//
//  8. Forgetting (forget.go, force.go). A member can be forgotten if every partition keeps
//     enough replicas for rule 5. They must also be up, unless an operator has named a
//     replacement. Otherwise it takes force. Then a new generation of the
//     cluster begins, without all members that are down, and with the nodes that have returned
//     in their places ([planner.Force]). For nodes of the old generation it
//     is another cluster. Reads, writes and comparisons under older versions do with the
//     replicas that are left ([ring.Left]). These versions stay live until one of the new
//     generation is read. A forgotten node keeps its entries until one version is live. If it
//     is up, it is still a replica under the older versions, and others compare with it.
//
//  9. Hard state, as in raft (hardstate.go, update.go). A node saves what it knows, has
//     promised and has voted before anybody can see it. It is lost only with the entries. Only
//     the progress of others may be forgotten: they tell it again.
//
//  10. Restarts (run.go, founding.go). A node serves after a majority of the newest version's
//     members has said that it knows no newer one. It founds a cluster only if a majority of
//     its seeds has known none for a while. It does neither before its name is known to be
//     free.
//
//  11. Cancellation (veto.go). A version can cancel those just before it, if one of their members
//     has vetoed them before it has synchronized them. They are then no longer live. An operator
//     asks for that (cancel.go), or a member that lacks space does it to admit a node (supersede.go).
//
//  12. Exits (exit.go). A node whose store ends with its process exits before it has left only
//     if the members that stay have every acknowledged write, or if the whole cluster stops.
//
// What requests have to do for these rules is written on [State], [Keeper.Acquire],
// [Keeper.Fence] and [Keeper.Refresh].
//
// # Where to begin
//
// [Keeper.Run] (run.go) is the loop that does all this. It sees to it that the ring has the
// members that are up (reconcile.go), and tells other nodes what it knows (talk.go).
// Whatever changes the state goes through one function (update.go). What people ask for
// begins in request.go. Package planner decides what each change means, from the inputs that
// planning.go collects.
package topology

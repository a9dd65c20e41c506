// Package topology manages the versions of a cluster's ring. It decides which versions are in use, agrees on
// the next one with the other members, and coordinates the rebalance between them. Each node has one [Keeper],
// which publishes the current [State] for requests to route by.
//
// A ring assigns partitions to members. It changes when a node joins or leaves, when a member is replaced or
// forgotten (removed without being drained), and when the replication factor changes. Clients keep reading and
// writing during the change. The package guarantees that:
//
//   - a change never loses or hides an acknowledged write, as long as fewer than a majority of a partition's
//     replicas lose their stores;
//   - no two different rings have the same version number.
//
// A version is live while requests still use it. This timeline shows n4 joining n1, n2 and n3:
//
//	          ring 1   |          rings 1 and 2 are live            |  ring 2
//	-------------------+---------------+---------------+------------+-----------
//	step      vote     |  acknowledge  |  synchronize  |  done      |  clean up
//	writes    ring 1   |  majorities in both ring 1 and ring 2      |  ring 2
//	reads     ring 1   |  ring 1       |  ring 1       |  ring 2    |  ring 2
//
// The steps are:
//
//   - Vote: n1 proposes ring 2, which has all four nodes, and a majority of ring 1 accepts it. n4 empties its
//     store before it adopts ring 2.
//   - Acknowledge: a member reports "ack 2" once it knows ring 2 and has finished all requests that began under
//     ring 1 alone.
//   - Synchronize: each replica copies the entries that it lacks from the replicas in ring 1, and reports
//     "sync 2". From this step on, replicas reject requests from nodes that know only ring 1. This is called
//     the fence.
//   - Done: once all members have reported "sync 2", each switches its reads to ring 2, and reports "done 2"
//     when its earlier requests have finished. When all are done, ring 1 is dropped.
//   - Clean up: n1, n2 and n3 delete the partitions that they no longer hold.
//
// # Rules
//
//  1. Immutable versions ([ring.Record]). A ring version never changes. A member is identified by its name and
//     its storage ID, so a node that returns with a different store is a different member. A removed storage ID
//     never rejoins, unless its leave is canceled or all other members are lost before it has left. Records
//     list a removed ID only while it is in a live version. After that, the node's own saved state shows that
//     it is a former member (removed.go).
//
//  2. Consensus (paxos.go, propose.go). Each version is decided by its own instance of Paxos: a majority of the
//     members of version v chooses v+1. A member that already knows v+1 replies with it instead of voting. Any
//     member may propose, but members wait their turn in order of name. Nodes that arrive together join in one
//     version. Changes run one at a time, except that a member can be forgotten at any time (reconcile.go).
//     While a member is down, a new node waits, and eventually replaces it (replace.go).
//
//  3. Joint quorums, as in Raft (state.go). Several versions may be live at once. A write needs a majority of
//     the replicas in each of them. A read uses only one version.
//
//  4. Progress (progress.go). Each member reports the highest version for which it has completed each of the
//     steps ack, sync and done. These counters never decrease. A step for version v waits for the members of
//     all live versions up to v, except those that the newest version forgets. Synchronization can also start
//     without members that are down (bypass.go), but they must acknowledge v before reads switch to it.
//
//  5. Intersecting quorums (sync.go). To synchronize v, a replica compares each of its partitions with N-W+1
//     replicas in every version from the current read version on, where N is the replication factor and W the
//     write quorum. It therefore sees every acknowledged write. It skips partitions that have the same replicas
//     in all those versions. Versions are synchronized in order. Reads switch to v only if all its members have
//     synchronized it and none has been forgotten. Once one node has switched, the others follow. A node whose
//     store is full may skip partitions that it already holds ([Task.Optional]).
//
//  6. The fence ([State.RefusesWrite], [State.RefusesRead]). Once a replica has taken part in synchronizing v,
//     as source or destination, it rejects requests from nodes that do not know v. Otherwise the copy could
//     miss their writes.
//
//  7. No stale entries (update.go, sync.go). A node empties a partition before it adopts the version that
//     assigns it that partition. It deletes a partition that has moved away once only one version is live and
//     no request uses the partition. Entries that may be the last copy are merged instead (leftovers.go).
//
//  8. Forgetting (forget.go, force.go). A member can be forgotten if every partition keeps enough replicas for
//     rule 5. Those replicas must also be up, unless an operator has named a replacement. Otherwise the removal
//     must be forced, which starts a new generation of the cluster ([planner.Force]). The new generation
//     excludes all members that are down, and includes the nodes that have returned in their places. Nodes of
//     the old generation treat it as a different cluster. The older versions stay live until reads switch to
//     the new generation. Until then, reads, writes and synchronization use their surviving replicas
//     ([ring.Left]). A forgotten node keeps its entries until only one version is live. If it is up, it remains
//     a replica in the older versions, and others can copy from it.
//
//  9. Hard state, as in Raft (hardstate.go, update.go). A node saves its ring versions, promises and votes
//     before it makes them visible. They are kept in its store, so they are lost only together with its
//     entries. Only the progress of other nodes need not be saved, because they send it again.
//
//  10. Restarts (run.go, founding.go). A node serves requests only after a majority of the newest version's
//     members have confirmed that they know no newer version. It bootstraps a cluster only if a majority of its
//     seeds have been without one for some time. It does neither until gossip has confirmed that its name is
//     unique.
//
//  11. Cancellation (veto.go). A version can cancel the versions just before it, which then stop being live.
//     One of their members must have vetoed them before synchronizing them. An operator can request this
//     (cancel.go), and a member that lacks space uses it to admit a new node (supersede.go).
//
//  12. Exits (exit.go). A node whose store does not survive a restart may exit before it has drained only if
//     the remaining members have every acknowledged write, or if the whole cluster is stopping.
//
// For what these rules require of code that handles requests, see [State], [Keeper.Acquire], [Keeper.Fence] and
// [Keeper.Refresh].
//
// # Where to begin
//
// [Keeper.Run] (run.go) is the main loop. It proposes the changes that bring the ring in line with the running
// nodes (reconcile.go), and exchanges ring state with other nodes (talk.go). Every change of the saved state
// goes through one function (update.go). Changes that an operator requests start in request.go. Package planner
// computes each new ring, from the inputs that planning.go collects.
package topology

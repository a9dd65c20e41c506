// Package txn runs functions atomically on any keys of a cluster, and makes them strictly serializable with each
// other and with plain operations. It knows no commands. docs/design/transactions.md explains the protocol with an
// example, and package txnmodel checks it.
//
// It may change in any release. Applications run transactions with package client or package server.
//
// A cluster has about one replicated journal per node, and one node at a time is a journal's executor. That runs
// requests serially on a cache, in batches. It claims the keys that a batch writes, commits the batch with one
// compare-and-swap on the journal, and writes the values back to their keys later.
//
// # The path of a request
//
//  1. [Layer.Do] gives it to package origin, which sends it to the journal that package storage has chosen.
//  2. discovery.go finds the journal's executor, or starts one. A new one begins in takeover.go, and handover.go
//     says when it resigns.
//  3. executor.go is the executor's loop. It adds the request to a session.Table, which has the state of each
//     request and says what the request is waiting for.
//  4. batch.go lists the steps of a batch. run.go runs one request, and decide.go says what follows from its run.
//     validate.go claims and validates keys, commit.go commits, and apply.go makes the outcomes final.
//  5. Package journal stores the committed values, and releases the claims. Package cache has their states.
//
// # The other files
//
//   - tx.go, pages.go, perform.go and tx_background.go are what a [Program] sees, and meter.go limits it.
//   - fetch.go reads what programs have missed, peek.go does so without a round trip, and guess.go finds their computed keys early.
//   - copy_limit.go refuses a pipeline whose claims would copy large values.
//   - wake.go runs blocked requests again, and sequence.go runs the transactions of a pipeline together.
//   - background.go runs a request that is too long for a batch, with background_read.go, background_commit.go,
//     merge.go and locks.go. After a conflict, background_retry.go, background_queue.go, background_locked.go and
//     diversion.go keep other writers from causing the next one.
//   - range.go gives a program the keys of a range, and the files that start with range_ scan, validate and lock it. flush.go
//     uses that to empty a small database.
//   - priority.go delays other writers for a client whose WATCH keeps failing.
//   - foreign.go, pull.go and handoff.go move keys between journals.
//   - writethrough.go stores keys before the reply if there are few replicas, and degraded.go handles a journal that is down.
//   - system.go and system_trees.go have the programs that serve the packages below.
//
// # The other packages
//
//   - format has the stored and sent bytes.
//   - storage reaches the stores and the members, and finds the keys and journals that have no quorum.
//   - journal appends to the log, and rebuilds a cache from it. It also estimates the space that is left in the stores.
//   - origin also limits a transaction's size, imports large collections, and sends plain operations to the executor if
//     transactions are using their keys.
//   - sweep frees space, and spill moves sorted tables from memory to temporary files.
//   - export and keyspace work on all keys, for which keyspace can pause the other journals.
//   - rewind makes a page of a listing show each transaction wholly or not at all.
//   - condtxn is a user of this package. It implements the conditional transactions of the HTTP API.
package txn

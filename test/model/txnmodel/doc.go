// Package txnmodel is an explicit-state model checker for the transaction protocol. It shares no
// code with the implementation, but its tests replay traces of real executors against its rules
// (replay_test.go). Change a rule here, and run `make txnmodel`, before changing it there.
//
// An executor runs a batch against its cache, claims the keys it writes, validates every key it
// touched, and commits with one compare-and-swap (CAS) on the journal head. Keys and pages are
// written back later. Plain clients bypass the executor, and deposed executors keep running.
//
// [Check] visits every reachable state of a [Scenario] and verifies three properties:
//
//   - Strict serializability of transactions and plain operations together.
//   - Exactly-once execution: a request commits at most once, and never if its client was told
//     that it wrote nothing.
//   - Durability: recovery from a crash in any state yields every acknowledged write, no torn
//     tree, and no page that was freed.
//
// Each [Weakness] disables one rule, and the tests require a counterexample for each.
//
// The model has two keys, one preexisting tree of two pages, two executor nodes and one clock.
// Storage is linearizable registers, and the log is part of the head. A batch has one request,
// expiry times are absolute, and only a commit can have an unknown outcome. An executor handles
// frames and begins write-backs between batches, so it never releases a key that a running batch
// uses, and never drops a result while a duplicate of its request is queued. Clock skew, page
// eviction and reuse, separate log segments and liveness are not modeled. Tombstone GC and flushes
// are modeled only as far as a peek can miss them, and a flush stands for any purge during a scan.
//
// Package journals, below this one, checks several journals together.
//
// Start with batch.go, then peek.go, writeback.go, takeover.go, session.go, background.go, freeze.go, ranges.go and optional.go.
package txnmodel

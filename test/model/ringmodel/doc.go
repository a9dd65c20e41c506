// Package ringmodel is an explicit-state model checker for the rebalancing protocol of package
// node/topology (docs/design/topology.md). It shares no code with the implementation: change a
// rule here, and run `make ringmodel`, before changing it there.
//
// The model has one key and up to five nodes. Messages can be delayed indefinitely, which also
// covers lost messages, pauses and network partitions. [Check] visits every reachable state of a
// [Scenario] and verifies two properties:
//
//   - Safety: no read can miss a write that was acknowledged, or returned by an earlier read.
//   - Progress: the rebalance cannot get stuck. If a member has failed and was not removed, all
//     other members still finish copying.
//
// Each [Weakness] disables one rule, and the tests require a counterexample for each.
//
// Choosing the next ring is one step, and nodes can read each other's progress counters at any
// time. Clocks, tombstones, hints, conditional writes, listings and forced removal are not
// modeled. At most one write-back is in flight, and a retry or a finished write-back discards
// its undelivered messages.
//
// Start with rebalance.go, which has the protocol, then write.go and read.go. damage.go adds
// replicas that lose their value, and abstain until they have copied it from the others. cancel.go
// adds rings that cancel a rebalance.
//
// [CheckCollection] is a second model, of tombstone collection by a majority (collection.go). It has
// atomic reads and a simplified rebalance. [CheckRewrite] is a third, of ending a promise without
// the removed replicas (survivors.go). [CheckRepair] is a fourth, of ending one that blocks the repair
// of a damaged replica (repair.go).
package ringmodel

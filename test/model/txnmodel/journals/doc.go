// Package journals checks the rules that let several transaction journals share keys and trees. It
// is coarser than package txnmodel, which checks one journal in detail.
//
// A claim names its journal, and a tree's header names the tree's. A request that meets another
// journal's claim or tree either asks for a handoff or moves between its home and journal 0. Waiters
// follow their keys. A backup pauses all journals but 0. A request that cannot have committed may take a
// detour to any journal, as it does when its own is down.
//
// [Check] visits every reachable state of a [Scenario] and looks for each [Violation]. Each
// [Weakness] disables one rule, and the tests require a counterexample for each.
//
// The model has two keys, one tree with a header and one page, three journals and four operations.
// The tree is independent of both keys, so either can be its stub. Storage is linearizable
// registers, a batch has one request, and the log is never truncated. A deposed executor keeps
// running; a crash is the case in which it takes no further step. Expiry, background runs, sweeping,
// frame numbers, lost answers to handoffs, blind writes to a key with waiters, and a takeover of
// journal 0 during a backup are not modeled.
//
// Start with request.go, then batch.go, handoff.go, takeover.go, waiters.go and backup.go.
package journals

// Package nodetest runs whole clusters in one process, for tests. The nodes are real, while the network, gossip
// and clocks are simulated and controlled by the test.
//
// Start with [New], usually inside [Bubble]. Generate traffic with [Cluster.Load] or [Cluster.Record], inject
// faults with methods such as [Cluster.Kill] and [Cluster.Partition], and verify the outcome with
// [Cluster.CheckSet] or [History.Check]. [RunScripts] runs such scenarios from text files.
//
// Faults affect a node as they would affect a separate process, as far as goroutines can imitate one:
//
//   - A killed node immediately stops sending and storing: its connections are reset, its store calls fail, and
//     it stops gossiping. Writes that its store has already acknowledged are kept.
//   - A paused node sends and receives nothing. Its connections stay open, and its clients get no replies.
//     Unlike in a stopped process, its timers still fire, so it may time out on a peer, for example.
//   - Each direction of a connection delivers bytes in order, after the delay that the test sets. It delivers
//     nothing while that direction is cut.
//
// All waiting uses package time, so a scenario can run either on the real clock or on the fake clock of
// [testing/synctest] (see [Bubble]), which skips idle time. In a bubble, no goroutine may hold a sync.Mutex
// while it waits for the network or a timer. Another goroutine that blocks on that mutex would keep the fake
// clock from advancing, and the test would hang.
//
// The faults and the load come from [Options].Seed, which a test prints if it fails.
// Under `go test`, the order in which goroutines run differs from run to run. Under
// ThunderDB's `make sim`, the seed decides that too, so a run can be replayed exactly.
package nodetest

// Package slowness decides whether a node is much slower than its peers. Package node/peer takes the
// measurements and tells other nodes the result; this package does no I/O. The verdict only changes which
// replica is preferred, and never what a quorum is. See docs/design/slow-nodes.md.
package slowness

import (
	"fmt"
	"time"
)

// Cause is the resource that makes a node slow.
type Cause string

// The causes. They are part of the peer protocol.
const (
	CPU     Cause = "cpu"
	Store   Cause = "store"
	Network Cause = "network"
)

// Delays are a node's mean delays over the last [Window]. Nodes exchange them in the replies to probes.
type Delays struct {
	// CPU is how late the node's timers fire.
	CPU time.Duration `json:"cpu,omitempty"`
	// Store is how long a small durable write takes.
	Store time.Duration `json:"store,omitempty"`
	// Network is how much longer than usual a round trip takes on the node's best link.
	Network time.Duration `json:"network,omitempty"`
	// RoundTrip is how long a round trip takes on its fastest link, or 0 until it has measured one.
	RoundTrip time.Duration `json:"round_trip,omitempty"`
	// CPULimit is how many CPUs it may use.
	CPULimit float64 `json:"cpu_limit,omitempty"`
}

// Evidence compares one of a node's delays with that of its peers.
type Evidence struct {
	Cause Cause         `json:"cause"`
	Own   time.Duration `json:"own"`
	Peers time.Duration `json:"peers"`
}

// String returns the evidence as a clause about the node.
func (e Evidence) String() string {
	what := "its requests are delayed by" // A later release may have more causes.
	switch e.Cause {
	case CPU:
		what = "it waits for a CPU for"
	case Store:
		what = "a write to its store takes"
	case Network:
		what = "its round trips to other nodes are delayed by"
	}
	return fmt.Sprintf("%s %v on average, compared with %v on its peers", what, e.Own.Round(time.Millisecond), e.Peers.Round(100*time.Microsecond))
}

// Verdict says why other nodes should do a node's work. A healthy node has none.
type Verdict struct {
	Evidence
	// Probation is 0 while the node is slow. After that, it is the time until the node gets its work back.
	Probation time.Duration `json:"probation,omitempty"`
}

// Describe returns the verdict as a sentence about the named node, without a period.
func (v *Verdict) Describe(node string) string {
	if v.Probation > 0 {
		return fmt.Sprintf("%s was slow (%s), and gets its work back in %v", node, v.Cause, max(v.Probation.Round(time.Second), time.Second))
	}
	return fmt.Sprintf("%s is slow: %v", node, v.Evidence)
}

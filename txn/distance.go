package txn

import (
	"time"

	"github.com/thunderdb/thunderdb/txn/origin"
)

// MeasureDistanceWith gives the layer the usual round trip to other nodes. node.Node.Attach calls it.
func (l *Layer) MeasureDistanceWith(usual func() time.Duration) { l.node.distance = usual }

// Distant reports whether a round trip to other nodes costs more than the CPU time of a message.
func (l *Layer) Distant() bool { return l.node.Distance() > 0 }

// Distance returns the usual round trip to other nodes without load, or 0 if they are near. It is cheap.
func (n *attachedNode) Distance() time.Duration {
	if n.distance == nil {
		return 0
	}
	return n.distance()
}

// Delays returns the node's present delays.
func (n *attachedNode) Delays() origin.Delays {
	return origin.Delays{Distance: n.Distance(), Fsync: n.WriteLatency()}
}

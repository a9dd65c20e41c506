package chaos

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// node is the client for one node of the cluster.
type node struct {
	*client.Client
	// avoidUntil is the time, in Unix nanoseconds, until which other nodes are preferred because this node did
	// not respond. It is 0 while the node responds.
	avoidUntil atomic.Int64
}

// avoidFor is how long an unresponsive node is skipped. After that, a single request probes it.
const avoidFor = time.Second

// pick returns the next node in round-robin order, skipping unresponsive nodes if possible.
func (w *Workload) pick(now time.Time) *node {
	turn := int(w.turn.Add(1))
	for i := range w.nodes {
		n := w.nodes[(turn+i)%len(w.nodes)]
		avoidUntil := n.avoidUntil.Load()
		if avoidUntil == 0 {
			return n
		}
		if avoidUntil < now.UnixNano() && n.avoidUntil.CompareAndSwap(avoidUntil, now.Add(tryFor+avoidFor).UnixNano()) {
			return n
		}
	}
	return w.nodes[turn%len(w.nodes)]
}

// note records whether the node responded to a request. An error response counts as a response.
func (n *node) note(err error, now time.Time) {
	if answered := (*client.Problem)(nil); err == nil || errors.As(err, &answered) {
		n.avoidUntil.Store(0)
	} else {
		n.avoidUntil.Store(now.Add(avoidFor).UnixNano())
	}
}

// isPermanent reports whether err is a client error that retrying cannot fix.
func isPermanent(err error) bool {
	p := (*client.Problem)(nil)
	return errors.As(err, &p) && p.Status >= 400 && p.Status < 500 && !p.Retryable
}

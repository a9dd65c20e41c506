package chaos

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// node is one that requests are sent to.
type node struct {
	*client.Client
	// rests is until when others are preferred, for it did not answer, in nanoseconds since 1970.
	rests atomic.Int64
}

// restOfSilent is how long a node that did not answer is left alone. Then one request tries it.
const restOfSilent = time.Second

// pick returns the node that is next, of those that answer.
func (w *Workload) pick(now time.Time) *node {
	turn := int(w.turn.Add(1))
	for i := range w.nodes {
		n := w.nodes[(turn+i)%len(w.nodes)]
		rests := n.rests.Load()
		if rests == 0 || rests < now.UnixNano() && n.rests.CompareAndSwap(rests, now.Add(tryFor+restOfSilent).UnixNano()) {
			return n
		}
	}
	return w.nodes[turn%len(w.nodes)]
}

// note takes in what a request to the node came to.
func (n *node) note(err error, now time.Time) {
	if answered := (*client.Problem)(nil); err == nil || errors.As(err, &answered) {
		n.rests.Store(0)
	} else {
		n.rests.Store(now.Add(restOfSilent).UnixNano())
	}
}

// hopeless reports whether a request would fail again however often it is repeated.
func hopeless(err error) bool {
	p := (*client.Problem)(nil)
	return errors.As(err, &p) && p.Status >= 400 && p.Status < 500 && !p.Retryable
}

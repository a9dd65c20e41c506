package membership

import (
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// This file distinguishes planned restarts from failures. The distinction affects only logs and advice.
//
// A node that shuts down gracefully gossips a "dead" message about itself, called a goodbye here. memberlist
// reports that to its delegate like any failure, so the inspector looks for goodbyes in the raw messages.

// restartGrace is how long a planned restart may take before the node counts as failed.
const restartGrace = time.Minute

// isStarting reports whether the pool has run for less than restartGrace.
func (p *Pool) isStarting() bool {
	began := p.began.Load()
	return began == nil || time.Since(*began) < restartGrace
}

// goodbyeInNews records a graceful shutdown if body is a deadMsg that a node has sent about itself.
func (i *inspector) goodbyeInNews(body []byte) {
	var dead struct{ Node, From string } // The fields are memberlist's.
	err := codec.NewDecoderBytes(body[1:], new(codec.MsgpackHandle)).Decode(&dead)
	if err == nil && dead.Node == dead.From {
		i.goodbye(dead.Node)
	}
}

// goodbyesInState records a graceful shutdown for each node that a push/pull lists as having left.
func (i *inspector) goodbyesInState(body []byte) {
	for _, n := range listedNodes(body) {
		if n.State == memberlist.StateLeft {
			i.goodbye(n.Name)
		}
	}
}

// noteGoodbye records that a node has announced its shutdown. It ignores nodes that are already down.
func (t *table) noteGoodbye(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.nodes[name]; r != nil && r.up {
		r.goodbye = time.Now()
	}
}

// stoppedGracefully reports whether a node shut down gracefully less than restartGrace ago. It must have gone
// down within four probe intervals of announcing that, which is faster than failure detection. An older
// announcement came from an earlier run, and memberlist has ignored it.
func (r *record) stoppedGracefully(now time.Time, probe time.Duration) bool {
	saidGoodbye := r.since.Sub(r.goodbye) < 4*probe
	return !r.up && saidGoodbye && now.Sub(r.since) < restartGrace
}

// hasFailed reports whether a node is a member that is down, and is not expected back from a restart.
func (v *View) hasFailed(n *Node) bool {
	return n.Status == Down && n.Member && !slices.Contains(v.network.Stopped, n.Name)
}

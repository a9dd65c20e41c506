package membership

import (
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// This file tells a planned restart from a failure. That affects only logs and advice.
//
// A node that shuts down gracefully gossips that it is dead, which is its goodbye. memberlist reports
// that to its delegate like any failure, so the inspector looks for goodbyes in the messages.

// restartGrace is how long a planned restart may take before the node counts as failed.
const restartGrace = time.Minute

// isStarting reports whether the pool has run for less than restartGrace.
func (p *Pool) isStarting() bool {
	began := p.began.Load()
	return began == nil || time.Since(*began) < restartGrace
}

// goodbyeInNews reports the node of a deadMsg, if the message comes from that node.
func (i *inspector) goodbyeInNews(body []byte) {
	var dead struct{ Node, From string } // The fields are memberlist's.
	err := codec.NewDecoderBytes(body[1:], new(codec.MsgpackHandle)).Decode(&dead)
	if err == nil && dead.Node == dead.From {
		i.goodbye(dead.Node)
	}
}

// goodbyesInState reports the nodes that a push/pull lists as having said goodbye.
func (i *inspector) goodbyesInState(body []byte) {
	for _, n := range listedNodes(body) {
		if n.State == memberlist.StateLeft {
			i.goodbye(n.Name)
		}
	}
}

// noteGoodbye records the goodbye of a node that is still up.
func (t *table) noteGoodbye(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.nodes[name]; r != nil && r.up {
		r.goodbye = time.Now()
	}
}

// stoppedGracefully reports whether a node went down because of its goodbye, less than restartGrace ago.
// memberlist ignores the goodbye of an earlier run, and takes at least four probes to detect a failure.
func (r *record) stoppedGracefully(now time.Time, probe time.Duration) bool {
	saidGoodbye := r.since.Sub(r.goodbye) < 4*probe
	return !r.up && saidGoodbye && now.Sub(r.since) < restartGrace
}

// hasFailed reports whether a node is a member that is down, and is not expected back from a restart.
func (v *View) hasFailed(n *Node) bool {
	return n.Status == Down && n.Member && !slices.Contains(v.network.Stopped, n.Name)
}

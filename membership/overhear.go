package membership

import (
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// A call (see call.go) can be lost. But every Timing.Rejoin, members also start a push/pull with their seeds
// and missing members, and its node list includes a failed node for Timing.Dead. A node without seeds treats a
// push/pull that lists it as a call. If it receives any other gossip from a cluster, it waits for a call or
// such a push/pull.

// overhear lets a node without seeds check ordinary gossip for signs that a cluster expects it to rejoin.
func (p *Pool) overhear(theirs *stamp, body []byte) {
	if !p.cfg.Facts.Seedless || !isAdmitted(theirs.cluster) || family(theirs.cluster) == family(p.self.Load().facts.Cluster) {
		return
	}
	if message, ok := callInState(body, theirs.boot, p.identity()); ok {
		p.called(theirs.cluster, message)
		return
	}
	if !p.seeks() {
		return
	}
	// The sender may first have to find out that this node is down.
	p.unnamed.begin(time.Now().Add(p.cfg.Timing.Silence + p.cfg.Timing.Rejoin))
	sleep.Wake(p.changed)
}

// callInState converts a push/pull into a call. It returns false unless body lists both self and the sender,
// which is identified by its boot ID.
func callInState(body []byte, boot uint64, self knownPeer) (callMessage, bool) {
	var message callMessage
	for _, state := range listedNodes(body) {
		listed := knownPeer{Name: state.Name, Gossip: hostPort(state.Addr, state.Port)}
		if listed == self {
			message.To = listed
		} else if facts, err := decodeFacts(state.Meta); err == nil && facts.Boot == boot {
			message.From = listed
		}
	}
	return message, message.To == self && !message.From.invalid()
}

// unnamedCaller tracks the wait for a cluster to say which node it expects at this address. A pool waits at
// most once. It is safe for concurrent use.
type unnamedCaller struct {
	mu    sync.Mutex // guards until
	until time.Time  // zero until the wait begins
}

func (u *unnamedCaller) begin(until time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.until.IsZero() {
		u.until = until
	}
}

// dismiss ends the wait, because the cluster has called another node.
func (u *unnamedCaller) dismiss() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.until = time.Now()
}

func (u *unnamedCaller) pending() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Now().Before(u.until)
}

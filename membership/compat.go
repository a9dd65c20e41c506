package membership

import (
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// Releases up to d0a25a59 send no calls. But every Timing.Rejoin they offer their state to seeds and
// missing members, and for Timing.Dead that state still lists a node that is down. A node without
// seeds takes such an offer for a call. After any other gossip from a cluster, it waits for the offer.

// overhear inspects gossip that is not a call.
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

// callInState returns a call to self if body is a push/pull that lists it. boot identifies the sender.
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

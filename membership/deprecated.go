package membership

import "github.com/thunderdb/thunderdb/internal/vocab/bootstrap"

// Facts is the former name of [NodeMeta].
//
// Deprecated: Use [NodeMeta].
type Facts = NodeMeta

// Keepsake is the former name of [PeerStore].
//
// Deprecated: Use [PeerStore].
type Keepsake = PeerStore

// mirrorFacts makes Facts and NodeMeta equal in each node. NodeMeta wins if both are set.
func mirrorFacts(nodes []Node) {
	for i := range nodes {
		n := &nodes[i]
		if n.NodeMeta == (NodeMeta{}) {
			n.NodeMeta = n.Facts
		}
		n.Facts = n.NodeMeta
	}
}

// mirrorEvidence fills the deprecated fields of [View.Network] in a view that is not published yet.
func (p *Pool) mirrorEvidence(v *View) {
	if call := p.followedCall.Load(); call != nil {
		v.network.Caller = call.Addr
	}
	if !p.seeks() {
		return
	}
	evidence := v.Evidence(p.cfg.Name)
	v.network.AwaitsCall = evidence.CallPending
	v.network.SilentCandidates = evidence.Awaited()
	if p.self.Load().facts.Founding {
		v.network.Unconfirmed = evidence.SeedsBelow(bootstrap.Confirming)
	}
}

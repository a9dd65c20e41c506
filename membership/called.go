package membership

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// called applies rules 3 and 4 of call.go to a call from a node of cluster, and returns the reply. That the
// call has arrived proves the address and the key. The announced address is not compared, because a node
// with several interfaces may have guessed the wrong one.
func (p *Pool) called(cluster string, message callMessage) callMessage {
	reply := callMessage{From: p.identity(), To: message.From}
	own := p.self.Load().facts
	switch {
	case !isAdmitted(cluster), message.To.Name != p.cfg.Name:
		p.unnamed.dismiss()
		sleep.Wake(p.changed)
	case family(cluster) == family(own.Cluster):
		p.first.learn(message.Absent)
	case !own.Seedless:
		// Its seeds decide which cluster this node belongs to.
	case p.seeks():
		p.rejoin(cluster, message.From)
	case isAdmitted(own.Cluster):
		reply.Split = true
		p.recordSplit(netdiag.Split{FirstNode: p.cfg.Name, Node: message.From.Name, Addr: message.From.Gossip, Cluster: cluster})
	}
	return reply
}

// rejoin makes this node join the cluster of a caller, unless it has just found or created one.
func (p *Pool) rejoin(cluster string, caller knownPeer) {
	// The update cannot fail, because Config.validate has left space for any cluster ID.
	_ = p.Update(func(f *NodeMeta) {
		if f.Cluster != "" {
			return
		}
		p.log.Info("rejoining the cluster that expects this node; for a new cluster, use another name or gossip address",
			"cluster", family(cluster), "caller", caller.Name, "addr", caller.Gossip)
		p.caller.Store(&caller)
		p.table.expect(caller)
		p.joined.Store(false) // The members have yet to confirm that the name is free.
		f.Cluster = Newcomer(cluster)
		f.Founding = false
	})
	sleep.Wake(p.claims.changed)
}

// vouchesForCluster reports whether this node has followed a call and sees a running member. It then
// answers as a seed like a member does. Without a majority it is not admitted, and the other empty nodes,
// whose only seed it may be, could never return.
func (p *Pool) vouchesForCluster() bool {
	if p.caller.Load() == nil {
		return false
	}
	return slices.ContainsFunc(p.View().Nodes(), func(n Node) bool { return n.Member && n.Status != Down })
}

package membership

import (
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/bootstrap"
)

// This file passes the pool's observations to package bootstrap, which decides whether to join or create a
// cluster.

// findings holds a view's inputs for the bootstrap decision. It is empty once the node has a cluster.
type findings struct {
	signs bootstrap.Signs
	// replies holds the seeds' replies by address. It is nil unless the view was built by a Pool.
	replies map[string]seedReply
}

// seedReply holds the boot ID of the process that answered at a seed's address, and how far it agrees to
// bootstrap a cluster. The agreement counts only while that process is running.
type seedReply struct {
	boot    uint64
	support bootstrap.Support
}

func (f *findings) equal(o *findings) bool {
	return f.signs.Equal(&o.signs) && maps.Equal(f.replies, o.replies)
}

// collectFindings returns the findings for the next view.
func (p *Pool) collectFindings(now time.Time) findings {
	if !p.seeks() {
		return findings{}
	}
	timing := &p.cfg.Timing
	signs := bootstrap.Signs{
		Seedless:    p.self.Load().facts.Seedless,
		Claims:      p.answers.claims(timing, now),
		CallPending: p.unnamed.pending(),
		Missing:     p.awaited.missing(timing, now),
	}
	if call := p.lastCall.Load(); call != nil && now.Sub(call.at) < timing.Silence {
		signs.Call = call.Call
	}
	return findings{signs: signs, replies: p.answers.replies(timing)}
}

// Evidence returns the observations from which a node without a cluster decides whether to join or bootstrap
// one. name is the local node's name. Evidence is for package topology, and the caller must not change the
// slices.
func (v *View) Evidence(name string) *bootstrap.Evidence {
	e := &bootstrap.Evidence{Signs: v.findings.signs, SeedAddrs: len(v.seeds), Contacts: v.network.Seeds, Foreign: v.foreign}
	if at := slices.IndexFunc(v.incompatible, func(i Incompatible) bool { return i.Dialed }); at >= 0 {
		e.Incompatible = bootstrap.Explanation{Why: v.incompatible[at].String(), Do: v.incompatible[at].Advice()}
	}
	empty := make(map[uint64]bool)
	for i := range v.nodes {
		n := &v.nodes[i]
		if n.Status == Down || n.Cluster != "" {
			continue
		}
		e.EmptyNodes++
		empty[n.Boot] = true
		if n.Founding && n.Name != name {
			e.Candidates = append(e.Candidates, n.Name)
		}
	}
	self, _ := v.Find(name)
	counted := map[uint64]bool{self.Boot: true}
	for _, seed := range v.seeds {
		switch reply := v.replyOf(seed); {
		case !empty[reply.boot]:
			e.Seeds = append(e.Seeds, bootstrap.Seed{Addr: seed.Addr, Support: bootstrap.Silent})
		case !counted[reply.boot]: // A node may have several addresses.
			counted[reply.boot] = true
			e.Seeds = append(e.Seeds, bootstrap.Seed{Addr: seed.Addr, Support: reply.support})
		}
	}
	return e
}

// replyOf returns a seed's recorded reply. If there is none, as for this node itself or a seed passed to
// [View.WithSeeds], it returns a confirmation with the seed's boot ID.
func (v *View) replyOf(seed Seed) seedReply {
	if reply, found := v.findings.replies[seed.Addr]; found {
		return reply
	}
	return seedReply{boot: seed.Boot, support: bootstrap.Confirming}
}

// offersItself reports whether this node lets its seeds count it toward bootstrapping a cluster. It must first
// have saved the bootstrap candidates that it knows, so that it still waits for them after a restart.
func (p *Pool) offersItself() bool {
	isSaved := p.cfg.Known == nil || p.awaited.isSaved()
	return isSaved && bootstrap.MayOffer(p.View().Evidence(p.cfg.Name))
}

// overdue returns how long an unresponsive node still counts as evidence that a cluster exists. The limit does
// not apply to a node that is known to have a durable store.
func (t *Timing) overdue() time.Duration { return 2 * t.Dead }

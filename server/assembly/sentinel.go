package assembly

import (
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

// newSentinel returns the node's part in choosing the masters for Sentinel clients.
func (p *Process) newSentinel() *discovery.Sentinel {
	cfg := p.cfg.Sentinel
	cfg.Name = p.cfg.Node.Name
	cfg.Boot = p.cfg.Node.Boot
	cfg.Members = p.sentinelMembers
	cfg.Available = func() bool { return p.servesClients() == nil && !p.Node.Isolated() }
	cfg.Slow = p.Node.Slow
	s := discovery.NewSentinel(cfg)
	s.Attach(p.Node)
	return s
}

func (p *Process) sentinelMembers() []discovery.Member {
	r := p.Node.Ring()
	if r == nil {
		return nil
	}
	view := p.pool.View()
	isUp := health.UpIn(view)
	var members []discovery.Member
	for _, m := range r.Members() {
		members = append(members, discovery.Member{Name: m.Name, Up: isUp(&m)})
	}
	return members
}

package membership

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/bootstrap"
)

// A node finds its cluster by these rules:
//
//  1. A node without a cluster dials only its seeds, and gossips only with other nodes that have no cluster.
//     Members of some cluster may dial it because one of them used to have its address. They learn only that it
//     is not in their cluster. For the exception, see call.go.
//  2. Each stream starts with the sender's cluster ID. When a seed that is a ring member answers, the node
//     adopts that ID (see Newcomer), and from then on can join only that cluster. An ID from a nonmember is not
//     trusted, because its cluster may no longer exist. For the exception, see Pool.vouchesForCluster.
//  3. If the seeds belong to different clusters, the node exits, because an operator must correct them.
//
// Package bootstrap decides what follows from the answers; see evidence.go.

// ErrTwoClusters is returned by [Pool.Run] if a new node's seeds belong to different clusters.
var ErrTwoClusters = errors.New("the seeds belong to different clusters")

// Seed is one address from Config.Seeds, as seen by a node that is still looking for its cluster.
type Seed struct {
	Addr string // ip:port, or the seed as configured if it does not resolve
	Boot uint64 // boot ID of the node at Addr if that node also uses this one as a seed, or else 0
}

// seeks reports whether the node knows no cluster yet.
func (p *Pool) seeks() bool { return p.isNew() && p.self.Load().facts.Cluster == "" }

// recognize evaluates the answers of the seeds, and reports whether the node has just found its cluster. Its
// error is ErrTwoClusters.
func (p *Pool) recognize(seeds [][]string) (found bool, err error) {
	if !p.isNew() || p.cfg.Facts.Cluster != "" {
		return false, nil
	}
	p.table.setSeeds(p.counted(seeds))
	p.publish()
	evidence := p.View().Evidence(p.cfg.Name)
	// The view omits the seeds' cluster IDs once the node is joining, but a slow seed may still name a second
	// cluster.
	evidence.Claims = p.answers.claims(&p.cfg.Timing, time.Now())
	decision := bootstrap.Decide(bootstrap.Self{}, evidence)
	if decision.Reason == bootstrap.TwoClusters {
		return false, fmt.Errorf("%w: %s", ErrTwoClusters, evidence.Conflict())
	}
	return decision.Action == bootstrap.Join && p.enter(decision, evidence.Call), nil
}

// enter carries out a decision to join. It reports false if the node has found or created a cluster meanwhile.
func (p *Pool) enter(decision bootstrap.Decision, call bootstrap.Call) (entered bool) {
	// The update cannot fail, because Config.validate has left space for any cluster ID.
	_ = p.Update(func(f *NodeMeta) {
		if f.Cluster != "" {
			return
		}
		if decision.Reason == bootstrap.Called {
			p.followCall(call)
		} else {
			p.log.Info("discovered the cluster through the seeds", "cluster", decision.Cluster, "addr", decision.Through)
		}
		p.joined.Store(false) // The members have yet to confirm that the name is free.
		f.Cluster = Newcomer(decision.Cluster)
		f.Founding = false
		entered = true
	})
	return entered
}

// vouchesForCluster reports whether this node sees another running node that has its cluster's ring. If so, it
// presents itself as a member to the nodes that use it as a seed. This matters when the cluster has lost its
// majority: this node cannot become a member then, and empty nodes that have no other seed could not otherwise
// rejoin for a recovery.
func (p *Pool) vouchesForCluster() bool {
	return slices.ContainsFunc(p.View().Nodes(), func(n Node) bool {
		return n.Name != p.cfg.Name && n.Status != Down && isAdmitted(n.Cluster)
	})
}

// ofOwnFamily returns the addresses of this node's IP version, or all if there are none. A machine
// often has an address of each version, and its node announces only one.
func (p *Pool) ofOwnFamily(addrs []string) []string {
	ours := slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool {
		return netip.MustParseAddrPort(addr).Addr().Is4() != p.net.advertise.Addr().Is4()
	})
	if len(ours) == 0 {
		return addrs
	}
	return ours
}

// counted returns the distinct seed addresses, which are counted when deciding whether to bootstrap a cluster.
func (p *Pool) counted(seeds [][]string) []Seed {
	var out []Seed
	for i, addrs := range seeds {
		for _, addr := range p.ofOwnFamily(addrs) {
			out = append(out, Seed{Addr: addr, Boot: p.answers.mutual(addr)})
		}
		if len(addrs) == 0 {
			out = append(out, Seed{Addr: p.cfg.Seeds[i]})
		}
	}
	for i := range out {
		if out[i].Addr == p.Addr() {
			out[i].Boot = p.cfg.Facts.Boot
		}
	}
	slices.SortFunc(out, func(a, b Seed) int { return strings.Compare(a.Addr, b.Addr) })
	return slices.Compact(out)
}

// resolveAll resolves all seeds concurrently, and returns the ip:port addresses of each.
func (p *Pool) resolveAll(ctx context.Context) [][]string {
	out := make([][]string, len(p.cfg.Seeds))
	var resolving sync.WaitGroup
	for i, seed := range p.cfg.Seeds {
		resolving.Go(func() {
			var err error
			if out[i], err = p.resolve(ctx, seed); err != nil {
				p.log.Debug("cannot resolve seed", "seed", seed, "error", err)
			}
		})
	}
	resolving.Wait()
	return out
}

// resolve returns the ip:port addresses that a seed currently resolves to.
func (p *Pool) resolve(ctx context.Context, seed string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	addrs, err := ResolveSeed(ctx, seed, p.cfg.lookup)
	out := make([]string, 0, len(addrs))
	for _, addr := range addrs {
		out = append(out, addr.String())
	}
	return out, err
}

// ResolveSeed returns all addresses of a seed, using lookup to resolve its host. It is for package server.
func ResolveSeed(ctx context.Context, seed string, lookup func(ctx context.Context, host string) ([]netip.Addr, error)) ([]netip.AddrPort, error) {
	host, service, err := splitSeed(seed)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, err
	}
	ips, err := lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	out := make([]netip.AddrPort, 0, len(ips))
	for _, ip := range ips {
		out = append(out, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
	}
	return out, nil
}

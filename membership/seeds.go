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

// How a node finds its cluster:
//
//  1. Who knows no cluster calls its seeds and nobody else. It gossips with others that
//     know none. Members that call it, because one of theirs was at its address before
//     it, learn no more than that it is none of them. The exception is in call.go.
//  2. Each stream begins with the cluster that its sender belongs to. So seeds that are
//     members say which is theirs, and from then on the node goes by that one as a
//     Newcomer: it is let in there, and nowhere else. What others know of a cluster is
//     hearsay: there may be none any more. The exception is Pool.vouchesForCluster.
//  3. Seeds of two clusters are a mistake that only people can put right: the node
//     ends.
//
// Package bootstrap decides what follows from the answers; see evidence.go.

// ErrTwoClusters is returned by Run where a newcomer's seeds belong to different
// clusters.
var ErrTwoClusters = errors.New("the seeds belong to different clusters")

// Seed is an address that a node which knows no cluster was told to join by.
type Seed struct {
	Addr string // ip:port, or the seed as it was given where it stands for nothing
	Boot uint64 // of the node there that has this one for a seed, see NodeMeta; 0 for none
}

// seeks reports whether the node knows no cluster yet.
func (p *Pool) seeks() bool { return p.isNew() && p.self.Load().facts.Cluster == "" }

// recognize evaluates the answers of the seeds, and reports whether the node has just found its cluster. Its
// error is ErrTwoClusters.
func (p *Pool) recognize(seeds [][]string) (found bool, err error) {
	if !p.isNew() || p.cfg.Facts.Cluster != "" {
		return false, nil
	}
	p.table.tried(p.counted(seeds))
	p.publish()
	evidence := p.View().Evidence(p.cfg.Name)
	// A view has no claims once the node is joining, but a slow seed may still name a second cluster.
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

// vouchesForCluster reports whether this node sees another running node that has its cluster's ring. It then
// answers as a seed like a member does. Without a majority it never becomes one, and the other empty nodes,
// whose only seed it may be, could not return for a recovery.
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

// counted returns the seeds as a founder counts them: each address once.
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

// resolveAll returns every ip:port that each seed stands for now.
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

// resolve returns every ip:port that a seed stands for now.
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

// ResolveSeed returns every address that a seed stands for, with lookup as the resolver of its
// host. It is for package server.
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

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

	"github.com/thunderdb/thunderdb/internal/base/sleep"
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
//  4. Where no seed knows a cluster, View.Seeds says who was found at them, by which
//     a founder decides. That is only who has this node for a seed, too: another one
//     may be on its way to another cluster.
//  5. A member that has restarted announces itself as one only once a majority has answered. If the
//     others have lost their stores, that never happens. So a node that has found no member, and has
//     not created a cluster, joins the one that a seed has named for Timing.Dead. A node that is not
//     a member forgets its cluster sooner than that.

// ErrTwoClusters is returned by Run where a newcomer's seeds belong to different
// clusters.
var ErrTwoClusters = errors.New("the seeds belong to different clusters")

// Seed is an address that a node which knows no cluster was told to join by.
type Seed struct {
	Addr string // ip:port, or the seed as it was given where it stands for nothing
	Boot uint64 // of the node there that has this one for a seed, see NodeMeta; 0 for none
}

// answers is what a node hears that knows no cluster.
type answers struct {
	mu     sync.Mutex             // guards what follows
	by     map[string]stamp       // what those have said of themselves that it has dialed, by address
	times  map[string]answerTimes // by address
	askers map[uint64]bool        // who has it for a seed, by boot
}

// answerTimes says when a node has first and last answered with its current boot and cluster.
type answerTimes struct{ first, last time.Time }

// maxAskers is how many are remembered: they ask again.
const maxAskers = 1024

// ask takes in that a node has this one for a seed.
func (a *answers) ask(boot uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.askers == nil || len(a.askers) >= maxAskers {
		a.askers = make(map[uint64]bool)
	}
	a.askers[boot] = true
}

// mutual returns the boot of the node at a seed that has this one for a seed, 0 where
// there is none.
func (a *answers) mutual(addr string) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if boot := a.by[addr].boot; a.askers[boot] {
		return boot
	}
	return 0
}

// note takes in what a node says that was dialed.
func (p *Pool) note(addr string, said stamp) {
	if !p.isNew() {
		return
	}
	p.answers.mu.Lock()
	defer p.answers.mu.Unlock()
	if p.answers.by == nil {
		p.answers.by = make(map[string]stamp)
		p.answers.times = make(map[string]answerTimes)
	}
	times := p.answers.times[addr]
	times.last = time.Now()
	if before := p.answers.by[addr]; before.boot != said.boot || before.cluster != said.cluster {
		times.first = times.last
	}
	p.answers.by[addr] = said
	p.answers.times[addr] = times
}

// lastAt returns when the node at an address has last answered, or zero.
func (a *answers) lastAt(addr string) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.times[addr].last
}

// lastingCluster returns the first of the addresses at which a node has named one cluster for a period, and
// that cluster. Both are empty if there is none.
func (a *answers) lastingCluster(addrs []string, period time.Duration) (cluster, at string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, addr := range addrs {
		times := a.times[addr]
		if isAdmitted(a.by[addr].cluster) && times.last.Sub(times.first) >= period {
			return a.by[addr].cluster, addr
		}
	}
	return "", ""
}

func (a *answers) from(addr string) stamp {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.by[addr]
}

// seeks reports whether the node knows no cluster yet.
func (p *Pool) seeks() bool { return p.isNew() && p.self.Load().facts.Cluster == "" }

// recognize goes by what the seeds have answered, and reports whether they have led
// the node to its cluster just now. Its error is ErrTwoClusters.
func (p *Pool) recognize(seeds [][]string) (found bool, err error) {
	if !p.isNew() || p.cfg.Facts.Cluster != "" {
		return false, nil
	}
	cluster, at := "", ""
	for _, addr := range slices.Concat(seeds...) {
		switch said := p.answers.from(addr); {
		case said.cluster == "" || !said.member:
		case cluster == "":
			cluster, at = said.cluster, addr
		case family(cluster) != family(said.cluster):
			return false, fmt.Errorf("%w: %s to %s, and %s to %s", ErrTwoClusters, at, family(cluster), addr, family(said.cluster))
		}
	}
	if cluster == "" {
		cluster, at = p.answers.lastingCluster(slices.Concat(seeds...), p.cfg.Timing.Dead)
	}
	if cluster == "" || !p.seeks() {
		p.table.tried(p.counted(seeds))
		sleep.Wake(p.changed)
		return false, nil
	}
	p.log.Info("discovered the cluster through the seeds", "cluster", family(cluster), "addr", at)
	p.joined.Store(false) // that its name is free was said by others
	return true, p.Update(func(f *NodeMeta) {
		if f.Cluster == "" { // else it has founded one at this very moment
			f.Cluster, f.Founding = Newcomer(cluster), false
		}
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

package formation

import (
	"context"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/server/assembly"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// This file does what package server does: it opens the listeners and the store, and carries out the decisions of
// package assembly.

const (
	httpPort   = 8080
	gossipPort = 7946
	peerPort   = 7947
)

// process is one run of `thunderdb serve`.
type process struct {
	name   string
	ip     netip.Addr
	host   *simnet.Host
	disk   *disk // is nil for the memory store
	logger hclog.Logger

	// alive is canceled when the process is killed, and has the cause simnet.ErrCrashed.
	alive   context.Context
	current atomic.Pointer[instance] // is nil until the first one is assembled
}

// instance is a process between two of the restarts that assembly.Decide orders.
type instance struct {
	*assembly.Process
	pool *membership.Pool
	join assembly.Join
}

// storage returns the ID of the instance's store, or 0 until it is known.
func (i *instance) storage() uint64 {
	self, _ := i.pool.View().Find(i.Node.Name())
	return self.Storage
}

func (p *process) addr(port uint16) netip.AddrPort { return netip.AddrPortFrom(p.ip, port) }

// run returns when the process exits. Canceling ctx is like SIGTERM.
func (p *process) run(ctx context.Context, join assembly.Join) error {
	join.Seedless = join.DependsOnCalls(p.addr(gossipPort), p.resolve(ctx, join.Seeds))
	s := p.openStore()
	for ctx.Err() == nil {
		i, err := p.assemble(ctx, join, s)
		if err != nil {
			return err
		}
		p.current.Store(i)
		cause := p.serve(ctx, i)

		exit := i.Exit(cause)
		exit.Requested = ctx.Err() != nil
		restart, err := assembly.Decide(i.join, exit)
		if restart == nil {
			return err
		}
		p.logger.Warn(restart.Warning, "error", cause)
		join = restart.Join
		handoff, err := i.PrepareRestart(ctx, restart, cause, p.name)
		if err != nil {
			return err
		}
		if restart.Store != assembly.KeepStore {
			s = p.openStore()
		}
		if handoff == nil {
			continue
		}
		if err := handoff(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// resolve returns the addresses of those seeds that resolve in time.
func (p *process) resolve(ctx context.Context, seeds []string) []netip.AddrPort {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var all []netip.AddrPort
	for _, seed := range seeds {
		addrs, _ := membership.ResolveSeed(ctx, seed, p.host.Lookup)
		all = append(all, addrs...)
	}
	return all
}

func (p *process) openStore() *store {
	d := p.disk
	if d == nil {
		d = newDisk()
	}
	return &store{Store: d.entries, disk: d, durable: p.disk != nil, alive: p.alive}
}

func (p *process) assemble(ctx context.Context, join assembly.Join, s *store) (*instance, error) {
	boot := membership.NewBoot()
	poolCfg := membership.Config{
		Name:     p.name,
		Listen:   p.addr(gossipPort).String(),
		Facts:    membership.NodeMeta{Boot: boot, HTTP: p.addr(httpPort).String(), Peer: p.addr(peerPort).String(), Lasts: s.durable, Weight: 1},
		Known:    s,
		Identify: p.identify,
		Logger:   p.logger.Named("membership"),
	}
	join.ConfigurePool(&poolCfg)
	socket.SetNetwork(&poolCfg, p.host)
	pool, err := membership.New(poolCfg)
	if err != nil {
		return nil, err
	}
	assembled, err := assembly.New(ctx, assembly.Config{
		Join: join,
		Node: node.Config{
			Name: p.name,
			Boot: boot,
			Ring: topology.Config{Partitions: partitions, ForgetAfter: time.Hour, ReplaceAfter: time.Minute},
			Dial: p.host.Dial,
		},
		Value:           assembly.ValueLimit{Max: assembly.MinAutomaticValue},
		DrainOnShutdown: !s.durable,
		Metrics:         prometheus.NewRegistry(),
		Logger:          p.logger,
	}, s, pool)
	if err != nil {
		pool.Close()
		return nil, err
	}
	return &instance{Process: assembled, pool: pool, join: join}, nil
}

func (p *process) identify(ctx context.Context, addr string) (string, uint64, error) {
	name, boot, _, err := peer.Identify(ctx, peer.ClientConfig{Self: peer.Identity{Name: p.name}, Dial: p.host.Dial}, addr)
	return name, boot, err
}

// serve runs an instance until it stops.
func (p *process) serve(ctx context.Context, i *instance) error {
	peers, err := p.host.Listen(peerPort)
	if err != nil {
		return err
	}
	clients, err := p.host.Listen(httpPort)
	if err != nil {
		return err
	}
	// A part that fails stops the others, without draining the node.
	untilKilled := assembly.Part{Name: "process", Run: func(ctx context.Context) error {
		select {
		case <-ctx.Done():
			return nil
		case <-p.alive.Done():
			return context.Cause(p.alive)
		}
	}}
	return i.Run(ctx, assembly.Listeners{Peer: peers, HTTP: clients}, untilKilled)
}

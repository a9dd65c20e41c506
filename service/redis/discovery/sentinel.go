// Package discovery tells Redis clients which node to connect to, through Sentinel or as a Redis Cluster. For the
// latter, see shardmap.go.
//
// A [Sentinel] chooses the node that Redis Sentinel clients use for a master name. Any node can serve
// any key, so the choice affects availability but never consistency, and needs no consensus. Nodes
// exchange heartbeats and their choices (gossip.go), and move names away from a failed node (state.go).
// See docs/design/sentinel.md.
package discovery

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// defaultMasterName is always among the listed names.
const defaultMasterName = "mymaster"

// Member is a member of the ring.
type Member struct {
	Name string
	Up   bool // according to the cluster's membership protocol, which is slower than heartbeats
}

// SentinelConfig describes a node.
type SentinelConfig struct {
	Name string
	Boot uint64 // differs at each start
	// Addr is the host:port for Redis clients. A node without one is never named.
	Addr string
	// SentinelAddr is the host:port at which the node is only a Sentinel, if it has one.
	SentinelAddr string
	// Cluster has the addresses for Redis Cluster clients, if the node has those ports.
	Cluster ClusterAddrs
	// Names are listed even if no client has asked for them.
	Names []string
	// Members returns the members of the ring, or none if it is unknown.
	Members func() []Member
	// Available reports whether the node serves requests.
	Available func() bool
	// Slow, if set, reports whether the node is much slower than its peers.
	Slow func() bool
}

// Sentinel is one node's part. It sends nothing until a client has used Sentinel on some node. It is safe
// for concurrent use.
type Sentinel struct {
	cfg  SentinelConfig
	wake chan struct{} // capacity 1: there may be events
	news chan struct{} // capacity 1: the others should hear from this node now
	// send exchanges messages with another member. Attach sets it.
	send func(ctx context.Context, member string, m message) (message, error)

	mu sync.Mutex // guards what follows
	state
	lastTransfer func(member string) time.Time // nil without WatchTransfers
	changed      chan struct{}                 // closed and replaced at each update

	clusterReport ClusterReport
}

// NewSentinel returns a Sentinel that is idle. [Sentinel.Attach] must be called before it runs.
func NewSentinel(cfg SentinelConfig) *Sentinel {
	cfg.Names = append([]string{defaultMasterName}, cfg.Names...)
	return &Sentinel{
		cfg: cfg, wake: make(chan struct{}, 1), news: make(chan struct{}, 1), changed: make(chan struct{}),
		state: state{baseTimeout: timelimit.Of(time.Second), self: cfg.Name, beats: map[string]beat{}, names: map[string]int64{}},
	}
}

// SetTimeout sets the silence after which a node of a small cluster has failed. It is for tests that have
// relaxed the time limits and then need a failure to be detected.
func (s *Sentinel) SetTimeout(timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.baseTimeout = timeout
}

// Run exchanges heartbeats and calls l, until ctx ends. Then it hands this node's names to the others.
func (s *Sentinel) Run(ctx context.Context, l Listener) error {
	asking, stop := context.WithCancel(context.WithoutCancel(ctx))
	var calls sync.WaitGroup
	defer calls.Wait()
	defer stop()
	var ticks <-chan time.Time // nil while idle
	for {
		select {
		case <-ctx.Done():
			if ticks != nil {
				s.resign(asking, l)
			}
			return nil
		case <-s.wake:
			s.announce(l)
			continue
		case <-s.news:
		case <-ticks:
		}
		ticks = time.After(interval)
		s.beat(s.cfg.Available())
		s.exchange(asking, &calls)
	}
}

func (s *Sentinel) resign(ctx context.Context, l Listener) {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(interval))
	defer cancel()
	s.beat(false)
	var calls sync.WaitGroup
	s.exchange(ctx, &calls)
	calls.Wait()
	s.announce(l)
}

// beat renews this node's heartbeat.
func (s *Sentinel) beat(available bool) {
	members := s.cfg.Members()
	slow := s.cfg.Slow != nil && s.cfg.Slow()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.setMembers(members, now)
	s.checkPause(now)
	s.checkTransfers(now)
	s.checkMajority(now)
	s.beats[s.self] = beat{
		Cluster: clusterBeat{s.cfg.Cluster, s.clusterReport},

		Boot: s.cfg.Boot, Seq: s.beats[s.self].Seq + 1, Addr: s.cfg.Addr, SentinelAddr: s.cfg.SentinelAddr,
		Serving: available && s.isolatedAt.IsZero(), Slow: slow, heard: now,
	}
	for _, name := range s.cfg.Names {
		s.learn(name, now.UnixMilli())
	}
	s.forgetNodes(now)
	s.update(now)
}

// update acts on a change of the state. The caller holds mu.
func (s *Sentinel) update(now time.Time) {
	if s.reassign(now) {
		sleep.Wake(s.news)
	}
	s.recordFirstAssignments()
	close(s.changed)
	s.changed = make(chan struct{})
	sleep.Wake(s.wake)
}

// activate starts the heartbeats if this is the first use.
func (s *Sentinel) activate() {
	s.mu.Lock()
	idle := s.lastBeat.IsZero()
	s.mu.Unlock()
	if idle {
		s.beat(s.cfg.Available())
		sleep.Wake(s.news)
	}
}

// await returns once done holds, or after patience. The caller holds mu, which is released meanwhile.
func (s *Sentinel) await(ctx context.Context, patience time.Duration, done func(now time.Time) bool) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for !done(time.Now()) && ctx.Err() == nil {
		changed := s.changed
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		s.mu.Lock()
	}
}

package discovery

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// The code in shardmap*.go presents the nodes as the shards of a Redis Cluster. The rules are:
//
//  1. Each node has a shard, with an equal range of slots. Its servers are the node's main port and the next
//     node's standby port. A failure changes which of them is the master, but not the slots of any port.
//  2. The standby takes over when the node fails or restarts, and returns the shard once the node has been
//     healthy for a while (shardmap_takeover.go). Only the standby decides that; the others follow its heartbeats.
//  3. A node redirects a client only to a master that has reported the same map since the node adopted it.
//     If that master redirects again, its map is newer, so redirections form no loop.
//
// Any node can serve any key, so the map needs no consensus. See docs/design/redis-cluster.md.

const (
	pollInterval = 100 * time.Millisecond
	// agreementTimeout is how long a client waits for the masters to agree.
	agreementTimeout = time.Second
	// startupLag is how long the heartbeats may show a joining node as not serving.
	startupLag = time.Second
)

// ShardConfig connects a ShardTracker to the heartbeats. Its functions must not block.
type ShardConfig struct {
	View   func() ClusterView
	Report func(ClusterReport)
}

// ShardTracker keeps one node's map up to date. It is safe for concurrent use.
type ShardTracker struct {
	cfg     ShardConfig
	current atomic.Pointer[ShardMap]

	mu       sync.Mutex // guards what follows, and the replacement of current
	takeover takeover
	digest   uint64    // This identifies the last map that had shards.
	adopted  time.Time // The node has had that map since this time.
}

// NewShardTracker returns a ShardTracker whose map has no shards yet.
func NewShardTracker(cfg ShardConfig) *ShardTracker {
	t := &ShardTracker{cfg: cfg}
	t.current.Store(new(ShardMap))
	return t
}

// Run follows the heartbeats until ctx ends.
func (t *ShardTracker) Run(ctx context.Context) {
	for range sleep.Ticks(ctx, pollInterval) {
		t.refresh()
	}
}

// Current returns the latest map without waiting. It is never nil.
func (t *ShardTracker) Current() *ShardMap { return t.current.Load() }

// Await waits briefly until the masters agree, and returns the latest map even if they do not.
func (t *ShardTracker) Await(ctx context.Context) *ShardMap {
	deadline := time.Now().Add(timelimit.Of(agreementTimeout))
	m := t.refresh()
	for !m.Agreed() && time.Now().Before(deadline) && sleep.For(ctx, pollInterval) {
		m = t.Current()
	}
	return m
}

func (t *ShardTracker) refresh() *ShardMap {
	t.mu.Lock()
	defer t.mu.Unlock()
	m, report := t.next(t.cfg.View(), time.Now())
	t.current.Store(m)
	t.cfg.Report(report)
	return m
}

// next returns the map for a view, and what to tell the other nodes.
func (t *ShardTracker) next(v ClusterView, now time.Time) (*ShardMap, ClusterReport) {
	m := *t.Current()
	m.Self = v.Self
	owners := shardOwners(v.Nodes)
	self := slices.IndexFunc(owners, func(n ClusterNode) bool { return n.Name == v.Self && n.Serving })
	if self < 0 {
		t.takeover = takeover{}
		m.Shards = nil
		return &m, ClusterReport{}
	}
	previous := (self + len(owners) - 1) % len(owners)
	owners[self].TookOver = t.takeover.observe(&owners[previous], owners[self].Slow, now)
	m.Shards = assign(owners, now)

	hadMap := !t.adopted.IsZero()
	slots := [...]keyhash.SlotRange{MainPort: m.Shards[self].Slots, StandbyPort: m.Shards[previous].Slots}
	if hadMap && slots != m.Slots {
		m.Resharded = now
	}
	m.Slots = slots
	if digest := digestOf(m.Shards); digest != t.digest {
		t.digest = digest
		t.adopted = now
		if hadMap {
			m.Changed = now
		}
	}
	lasting := t.takeover.active || now.Sub(t.adopted) >= timelimit.Of(startupLag)
	if lasting && m.Shards[previous].Master.Port == StandbyPort {
		m.Promoted = true
	}
	t.confirm(&m, owners)
	return &m, ClusterReport{TookOver: owners[self].TookOver, Digest: t.digest}
}

// confirm applies rule 3.
func (t *ShardTracker) confirm(m *ShardMap, owners []ClusterNode) {
	for i := range m.Shards {
		master := &owners[i]
		if m.Shards[i].Master.Port == StandbyPort {
			master = &owners[(i+1)%len(owners)]
		}
		agrees := master.Digest == t.digest && master.Heard.After(t.adopted)
		m.Shards[i].Confirmed = agrees || master.Name == m.Self
	}
}

package discovery

import (
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// Heartbeats also carry what a ShardTracker needs to present the nodes as a Redis Cluster.

// ClusterAddrs has the host:port of a node's two ports for Redis Cluster clients. It is zero without them.
type ClusterAddrs struct {
	Main    string `json:"main"`
	Standby string `json:"standby"`
}

// ClusterReport is what a node tells the others about its slot map.
type ClusterReport struct {
	// TookOver names the node whose shard this one has taken over, if any.
	TookOver string `json:"took_over,omitempty"`
	// Digest identifies the slots and their masters. It is 0 if the node has no map.
	Digest uint64 `json:"digest,omitempty"`
}

// clusterBeat is part of a heartbeat.
type clusterBeat struct {
	ClusterAddrs
	ClusterReport
}

// ClusterNode is the latest heartbeat of a node that has ports for Redis Cluster clients.
type ClusterNode struct {
	ClusterAddrs
	ClusterReport
	Name    string
	Boot    uint64
	Serving bool
	Slow    bool
	Heard   time.Time
}

// ClusterView is the result of [Sentinel.ClusterView].
type ClusterView struct {
	Self string
	// Nodes is sorted by name. It includes failed members, and for a minute the nodes that have left.
	// It is empty unless this node hears a majority.
	Nodes []ClusterNode
}

// HasClusterPorts reports whether SentinelConfig.Cluster is set. s may be nil.
func (s *Sentinel) HasClusterPorts() bool { return s != nil && s.cfg.Cluster.Main != "" }

// ClusterView starts the heartbeats, and returns what they show. It does not wait.
func (s *Sentinel) ClusterView() ClusterView {
	s.activate()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	v := ClusterView{Self: s.self}
	// majorityAt is only updated with the heartbeats, and the other nodes may have timed out since then.
	hasMajority := !s.majorityAt.IsZero() && s.hearsMajority(now.Add(-s.timeout()))
	if !hasMajority || s.wasPaused(now) || s.awaitsFirstBeats(now) {
		return v
	}
	for _, name := range slices.Sorted(maps.Keys(s.beats)) {
		b := s.beats[name]
		silence := now.Sub(b.heard)
		gone := silence > forgetAfter && !s.isMember(name)
		if gone || b.Cluster.Main == "" {
			continue
		}
		v.Nodes = append(v.Nodes, ClusterNode{
			ClusterAddrs: b.Cluster.ClusterAddrs, ClusterReport: b.Cluster.ClusterReport,
			Name: name, Boot: b.Boot, Serving: b.Serving && silence < s.timeout(), Slow: b.Slow, Heard: b.heard,
		})
	}
	return v
}

// awaitsFirstBeats reports whether this node has just started, and has yet to hear of a member that is up.
func (s *state) awaitsFirstBeats(now time.Time) bool {
	unheard := func(m Member) bool { return m.Up && s.beats[m.Name].heard.IsZero() }
	return now.Sub(s.began) < s.timeout() && slices.ContainsFunc(s.members, unheard)
}

// ReportCluster sets the report in this node's next heartbeats.
func (s *Sentinel) ReportCluster(r ClusterReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r != s.clusterReport {
		s.clusterReport = r
		sleep.Wake(s.news)
	}
}

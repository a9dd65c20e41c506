package node

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/node/replica"
)

const watchQuestion = "watch"

// WatchLayer reports changes to watchers. Package server provides it; other programs do not implement it.
type WatchLayer interface {
	replica.Observer
	// Answer answers a call of [WatchSubstrate.Ask].
	Answer(ctx context.Context, request json.RawMessage) (any, error)
}

// WatchSubstrate is the node as its watch layer uses it.
type WatchSubstrate struct{ *Node }

// AttachWatches adds the watch layer. It must be called before Run and before any operation.
func (n *Node) AttachWatches(layer WatchLayer) WatchSubstrate {
	n.watches, n.replica.Observer = layer, layer
	return WatchSubstrate{n}
}

// Now returns the time for expiry, in Unix milliseconds.
func (s WatchSubstrate) Now() int64 { return s.clock.Now() }

// Enabled returns nil if the node is serving and all members support watches.
func (s WatchSubstrate) Enabled() error {
	if _, err := s.state(); err != nil {
		return err
	}
	return s.CheckFeature(feature.Watch, "a watch")
}

// Members returns all members, including those that are down, joining or leaving. Without any
// tolerated of them, every write quorum still has a member.
func (s WatchSubstrate) Members() (names []string, tolerated int) {
	state, err := s.state()
	if err != nil {
		return nil, 0
	}
	for _, m := range slices.Concat(state.Read.Members(), state.Ring.Members()) {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return slices.Compact(names), min(state.Read.Copies(), state.Ring.Copies(), len(state.Read.Members())) / 2
}

// HasReplica reports whether a member serves reads of a key.
func (s WatchSubstrate) HasReplica(member string, key []byte) bool {
	state, err := s.state()
	return err == nil && slices.ContainsFunc(state.Read.Replicas(state.Ring.Partition(key)), func(at int) bool {
		return state.Read.Members()[at].Name == member
	})
}

// Ask calls the watch layer of another member.
func (s WatchSubstrate) Ask(ctx context.Context, member string, in, out any) error {
	client, err := s.peers.Client(member)
	if err != nil {
		return err
	}
	return client.Ask(ctx, watchQuestion, in, out)
}

// Flushes returns when each database was last flushed.
func (s WatchSubstrate) Flushes() [namespace.Databases]uint64 { return s.replica.FlushTimes() }

// Evicts reports whether the node has an eviction policy.
func (s WatchSubstrate) Evicts() bool { return s.cache != nil }

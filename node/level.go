package node

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
)

// peerLevels returns the levels for the peer protocol, which refuses nodes below feature.Floor from the start.
func (n *Node) peerLevels() membership.Levels {
	levels := n.levels.Levels()
	levels.Required = max(levels.Required, feature.Floor)
	return levels
}

// CheckFeature returns nil if the cluster has enabled a feature level. Otherwise it returns
// ErrNotReady, or an error that names the operation (what) and the members to upgrade.
func (n *Node) CheckFeature(level uint32, what string) error {
	if n.levels.Enabled(level) {
		return nil
	}
	if _, err := n.self.State(); err != nil {
		return err
	}
	return n.self.CheckLevel(level, what)
}

// doRaw runs an operation on a stored key, whatever the feature level.
func (r requests) doRaw(ctx context.Context, op kv.Op) kv.Result {
	n := r.n
	s, err := n.self.State()
	if err != nil {
		return kv.Result{Err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Timeout)
	defer cancel()
	d := dispatch{n: n, s: s, ops: []kv.Op{op}, results: make([]kv.Result, 1), tickets: tickets{off: true}}
	d.runWave(ctx, []int{0}, n.layer)
	return d.results[0]
}

package node

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

// This file holds the request path's fallbacks for clusters with members at an older feature level.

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

// checkLevel returns the error of CheckFeature if some member cannot run an operation yet.
func (n *Node) checkLevel(op *kv.Op) error {
	if !n.levels.Enabled(feature.Namespaces) && namespace.Of(op.Key) != 0 {
		return n.CheckFeature(feature.Namespaces, "a database other than 0")
	}
	if opkind.SeesTombstones(op) {
		return n.CheckFeature(feature.TombstoneConditions, "a condition on a deleted key")
	}
	return nil
}

// checkLevels fails the operations that some member cannot run yet, and returns the indexes of the others.
// unescaped is true if the keys will be stored in the legacy format of feature level 0.
func (n *Node) checkLevels(ops []kv.Op, results []kv.Result, unescaped bool) []int {
	todo := make([]int, 0, len(ops))
	for i := range ops {
		err := n.checkLevel(&ops[i])
		if err == nil && !unescaped && namespace.Escaped(ops[i].Key) {
			err = n.CheckFeature(feature.Namespaces, "a key that starts with the namespace marker")
		}
		results[i].Err = err
		if err == nil {
			todo = append(todo, i)
		}
	}
	return todo
}

// mayBeLegacy reports whether a key may have to be stored unescaped; see node/internal/keyspace/legacy.go.
func (n *Node) mayBeLegacy(key []byte) bool {
	return namespace.Escaped(key) && !n.levels.Enabled(feature.LegacyKeys)
}

// storedKey returns a key in the form in which all members store it.
func (n *Node) storedKey(key []byte) []byte {
	if namespace.Escaped(key) && n.levels.Lacks(feature.Namespaces) {
		return namespace.ClientKey(key)
	}
	return key
}

// exactlyOnce reports whether all members support the write IDs and logs of package attempt. If not, writes are
// sent without them, and a write with an unknown outcome is not retried.
func (n *Node) exactlyOnce() bool { return n.levels.Enabled(feature.ExactlyOnce) }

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

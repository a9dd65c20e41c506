package node

import (
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/ring"
)

// Change is a ring change in progress.
//
// Deprecated: Use [health.Change].
type Change = health.Change

// Stats is what a node reports about itself to other nodes.
//
// Deprecated: Use [health.Stats].
type Stats = health.Stats

// applyDeprecated derives unset fields from their deprecated counterparts.
func (cfg *Config) applyDeprecated() {
	r := &cfg.Ring
	r.Founder = r.Founder || cfg.Founder
	r.FoundingWait = cmp.Or(r.FoundingWait, cfg.FoundingWait)
	r.Partitions = cmp.Or(r.Partitions, cfg.Partitions)
	r.Replicas = cmp.Or(r.Replicas, cfg.Replicas)
	r.ForgetAfter = cmp.Or(r.ForgetAfter, cfg.ForgetAfter)
	if cfg.Secrets == nil && cfg.Secret != "" {
		secrets := [][]byte{[]byte(cfg.Secret)}
		cfg.Secrets = func() [][]byte { return secrets }
	}
}

// underReplicated computes Upkeep.UnderReplicated.
func underReplicated(r *ring.Ring, view *membership.View) (partitions int) {
	absent := make([]bool, len(r.Members()))
	for i, m := range r.Members() {
		seen, known := view.Find(m.Name)
		absent[i] = !known || seen.Status == membership.Down || seen.Storage != m.Storage
	}
	if !slices.Contains(absent, true) {
		return 0
	}
	for p := range r.Partitions() {
		if slices.ContainsFunc(r.Replicas(p), func(i int) bool { return absent[i] }) {
			partitions++
		}
	}
	return partitions
}

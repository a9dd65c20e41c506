package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
)

// An eviction spreads to a key's other replicas. So a node evicts only while every member's policy
// allows evicting the same keys; otherwise it rejects writes when it is full, and status warns.

// Eviction returns the name of this node's eviction policy, and how many keys it has evicted.
func (n *Node) Eviction() (policy string, evicted int64) {
	if n.cache == nil {
		return evict.None.String(), 0
	}
	return n.cache.Policy().String(), n.cache.Evicted()
}

// announceEviction adds the store's policy to gossip.
func (n *Node) announceEviction() error {
	if n.cache == nil {
		return nil
	}
	return n.pool.Update(func(meta *membership.NodeMeta) { meta.Eviction = uint8(n.cache.Policy()) })
}

// watchEviction enables and disables eviction until ctx is cancelled.
func (n *Node) watchEviction(ctx context.Context) error {
	if n.cache == nil {
		return nil
	}
	changed, stop := n.pool.Watch()
	defer stop()
	tick := time.NewTicker(time.Second) // for ring changes that gossip does not show
	defer tick.Stop()
	for logged := ""; ; {
		stricter := n.stricterMembers(n.pool.View(), n.cache.Policy())
		n.replica.AllowEviction(stricter == "" && n.keeper.State() != nil && n.levels.Enabled(feature.Eviction))
		if stricter != logged && stricter != "" {
			n.logger.Warn("eviction is suspended because other members have a stricter policy", "members", stricter)
		}
		logged = stricter
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-tick.C:
		}
	}
}

// stricterMembers lists the members, up or down, that keep keys which a policy would evict.
func (n *Node) stricterMembers(view *membership.View, policy evict.Policy) string {
	s := n.keeper.State()
	var names []string
	for _, node := range view.Nodes() {
		if theirs := evict.Policy(node.Eviction); theirs.Scope() < policy.Scope() && s != nil && s.Member(node.Storage) != nil {
			names = append(names, fmt.Sprintf("%s (%s)", node.Name, theirs))
		}
	}
	return strings.Join(names, ", ")
}

// evictionWarnings reports the running nodes whose eviction is suspended.
func (n *Node) evictionWarnings(view *membership.View) (out []health.Problem) {
	for _, node := range view.Nodes() {
		policy := evict.Policy(node.Eviction)
		if policy == evict.None || node.Status == membership.Down {
			continue
		}
		if stricter := n.stricterMembers(view, policy); stricter != "" {
			out = append(out, health.Problem{
				State: health.OK, Warning: "store", Node: node.Name,
				What: fmt.Sprintf("eviction (%s) is suspended on %s because of the stricter policy of %s", policy, node.Name, stricter),
				Do:   "Writes fail when it is full. Run all members with the same version and --eviction.",
			})
		}
	}
	return out
}

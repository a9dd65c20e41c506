package member

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// Requests assume feature.Floor, so a node serves clients only once it has enabled that level. It gets there in one of three ways:
//
//   - A store without a ring has no data to migrate, and requires the floor from the start. It enables it once a majority
//     of the members is known to require it, and none is known not to.
//   - A store that requires less was written by an older release. Its node gossips the saved levels, so that it does not
//     disturb members that still run that release. Once a majority has confirmed the ring, it migrates the cluster's data
//     and enables the floor. Neither a hold nor a member that is down delays that. After a crash, it starts over.
//   - A node adopts the floor from any member that has enabled it.

var (
	errMigrating = errors.New("the data of an older release is being upgraded; that ends by itself while a majority of the members runs")
	errNoLevel   = errors.New("this node is waiting for the other members' feature level")

	// ErrOlderCluster is returned by [Negotiator.Run] if members run a release with which this node cannot share a cluster.
	ErrOlderCluster = errors.New("this version cannot join the running cluster")
)

// StartAtFloor makes a node without a ring require feature.Floor. Call it before Run.
func (n *Negotiator) StartAtFloor(ctx context.Context) error {
	levels := n.Levels()
	if levels.Required >= feature.Floor {
		return nil
	}
	n.beforeFloor = new(levels)
	levels.Required = feature.Floor
	return n.raise(ctx, levels)
}

// undoStartAtFloor lets an older release open the store again, if this node has never had a ring. The node must exit.
func (n *Negotiator) undoStartAtFloor(ctx context.Context) error {
	if n.beforeFloor == nil || n.cfg.State() != nil {
		return nil
	}
	return n.cfg.Save(ctx, *n.beforeFloor)
}

// majorityRequiresFloor reports whether gossip knows a majority of the members, and all that it knows require feature.Floor.
// One that requires less has yet to migrate the data, even if it is down.
func majorityRequiresFloor(members []ring.Member, view *membership.View) bool {
	known := 0
	for _, m := range members {
		node, found := view.Find(m.Name)
		if !found || node.Storage != m.Storage {
			continue
		}
		if node.Levels.Required < feature.Floor {
			return false
		}
		known++
	}
	return 2*known > len(members)
}

// BelowFloor returns why this node has not enabled feature.Floor, or nil.
func (n *Negotiator) BelowFloor() error {
	switch levels := n.Levels(); {
	case levels.Enabled >= feature.Floor:
		return nil
	case levels.Required < feature.Floor:
		return errMigrating
	}
	return errNoLevel
}

// Migrating returns ErrNotReady while this node must not serve clients, because it has not enabled feature.Floor. A new
// node is about to do so, and waits briefly.
func (n *Negotiator) Migrating() error {
	if n.Enabled(feature.Floor) {
		return nil
	}
	if n.Levels().Required >= feature.Floor && n.cfg.State() != nil {
		n.await(feature.Floor)
	}
	return NotReadyBecause(n.BelowFloor())
}

// migrate converts the cluster's data, and enables feature.Floor. enabled is the highest level that a member has enabled.
func (n *Negotiator) migrate(ctx context.Context, own membership.Levels, enabled feature.Level) error {
	// If this node requires a level, the others may have enabled it.
	from := max(own.Required, enabled)
	if err := n.cfg.Migrate(ctx, from); err != nil {
		return fmt.Errorf("upgrade the data from feature level %d: %w", from, err)
	}
	// An older member may have started meanwhile.
	if err := refuseOlderCluster(own, Active(n.cfg.State()), n.cfg.Pool.View()); err != nil {
		return err
	}
	own.Required = feature.Floor
	own.Enabled = feature.Floor
	return n.raise(ctx, own)
}

// refuseOlderCluster returns ErrOlderCluster if this node must leave the cluster to the members that run an older release.
// members is its saved ring, and may be empty.
func refuseOlderCluster(own membership.Levels, members []ring.Member, view *membership.View) error {
	running := runningMembers(members, view)
	highest, _ := highestLevels(members, view)
	unmigrated := own.Required < feature.Floor && highest.Enabled < feature.Floor

	// Obsolete nodes are refused as peers. A minority of them must not stop the others, unless a migration would make it exit.
	obsolete := describeObsolete(running)
	size := max(len(members), len(running))
	if len(obsolete) > 0 && (unmigrated || 2*len(obsolete) >= size) {
		return fmt.Errorf("%w: these members are more than one release older: %s; run their release on this node too, and upgrade node by "+
			"node through each release up to 0.15.0 first, or, unless the data is in memory, stop all nodes and start them with this version; "+
			"see docs/reference/older-releases.md",
			ErrOlderCluster, strings.Join(obsolete, ", "))
	}
	return nil
}

// runningMembers returns the members that gossip shows as up. Without a ring, these are the nodes that call themselves members.
func runningMembers(members []ring.Member, view *membership.View) []membership.Node {
	inRing := map[string]bool{}
	for _, m := range members {
		inRing[m.Name] = true
	}
	var running []membership.Node
	for _, node := range view.Nodes() {
		isMember := node.Member
		if len(members) > 0 {
			isMember = inRing[node.Name]
		}
		if isMember && node.Status != membership.Down {
			running = append(running, node)
		}
	}
	return running
}

// describeObsolete returns the names and versions of the obsolete nodes.
func describeObsolete(nodes []membership.Node) []string {
	var names []string
	for _, node := range nodes {
		if node.Obsolete {
			names = append(names, fmt.Sprintf("%s (%s)", node.Name, feature.ReleaseOfMember(node.Software)))
		}
	}
	return names
}

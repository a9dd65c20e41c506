package topology

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/membership"
)

// This file decides whether a node may found a cluster, by the rules in founding.go, and explains
// why not. It advises to bootstrap only if all seeds have said that they are in no cluster, because
// a seed that does not answer may be in one.

// shortListWaits is how many times Config.FoundingWait a DNS name with few addresses must stay
// unchanged. For a server that is a minute, in which DNS caches with the usual TTL expire twice.
const shortListWaits = 12

// Unfounded says why a node is in no cluster and will not found one, and what people can do.
type Unfounded struct{ Why, Do string }

func (u *Unfounded) Error() string { return u.Why + ". " + u.Do }

// Unfounded returns an [Unfounded] if that is so, else nil.
func (k *Keeper) Unfounded() error {
	view := k.pool.View()
	if self, _ := view.Find(k.cfg.Name); self.Cluster == "" || k.Leftovers() == HoldLeftovers {
		return k.unfounded(&self, view)
	}
	return nil
}

// unfounded does so for a node that knows no cluster.
func (k *Keeper) unfounded(self *membership.Node, view *membership.View) error {
	for _, seed := range view.Incompatible() {
		if seed.Dialed {
			return &Unfounded{"this node will not bootstrap or join, because the seed " + seed.String(), seed.Advice()}
		}
	}
	if k.Leftovers() == HoldLeftovers {
		return &Unfounded{"the store has lost data and is quarantined", "It rejoins once the other members are healthy. If `thunderdb status` says that they cannot rebuild it, run `thunderdb recover`"}
	}
	err := k.whyNotFounder(self, view)
	if err == nil {
		return nil
	}
	for _, n := range view.Nodes() {
		if n.Founding && n.Name != self.Name && up(n) {
			return &Unfounded{n.Name + " is about to bootstrap one", "Wait a few seconds"}
		}
	}
	return err
}

// whyNotFounder returns nil if this node may found a cluster now, and otherwise an Unfounded.
func (k *Keeper) whyNotFounder(self *membership.Node, view *membership.View) error {
	// In a recovery, an operator has asked to continue with the nodes that are there.
	recovers := k.Leftovers() == MergeLeftovers
	fresh, silent := census(self, view)
	onlyOwnSeed := fresh == 1 && len(view.Seeds()) > 0 && len(silent) == 0
	lacksNodes := !recovers && freshNodes(view) < k.cfg.Expect
	// A node without seeds takes the members of a cluster that has called it as its seeds.
	wasCalled := self.Seedless && !slices.ContainsFunc(view.Network().Seeds, func(s netdiag.Seed) bool { return s.Listed })
	candidates := view.Network().SilentCandidates
	switch {
	case !k.cfg.Founder && !recovers:
		return whyNotJoined(view, silent)
	case view.Network().AwaitsCall:
		return &Unfounded{"a cluster expects a member at this address, which may be this node", "Wait a few seconds"}
	case len(candidates) > 0 && !recovers:
		return &Unfounded{
			"a node that may have bootstrapped a cluster is unreachable; missing: " + strings.Join(candidates, ", "),
			"Start it, or check the network. If it is permanently gone, restart the other nodes to create a new cluster",
		}
	case onlyOwnSeed && len(view.Foreign()) > 0:
		return &Unfounded{
			fmt.Sprintf("--join lists only this node, but cluster %s expects a member at its address", view.Foreign()[0]),
			"To rejoin, add another member to --join; for a new cluster, omit --join",
		}
	case lacksNodes && len(view.Seeds()) == 0 && len(view.Foreign()) > 0:
		return &Unfounded{
			fmt.Sprintf("this node has no --join, but cluster %s expects a member at its address", view.Foreign()[0]),
			"To rejoin, set --join to a member of that cluster",
		}
	case lacksNodes:
		return withFailedSeeds(view, Unfounded{
			fmt.Sprintf("--bootstrap-expect waits for %d nodes, and has found %d", k.cfg.Expect, freshNodes(view)),
			"Start the other nodes with the same --join, or with this node as their seed",
		})
	case fresh <= len(silent) && wasCalled:
		return &Unfounded{
			"the cluster that expects this node is unreachable; missing: " + strings.Join(silent, ", "),
			"Start its members, or check the network. If they are permanently gone, restart this node to create a new cluster",
		}
	case fresh <= len(silent):
		return withFailedSeeds(view, Unfounded{
			"--bootstrap waits until a majority of the nodes in --join are up and in no cluster; missing: " + strings.Join(silent, ", "),
			"Start them with this node in their --join",
		})
	case k.cfg.Expect == 0 && !recovers:
		return k.awaitListing(view)
	}
	return nil
}

// whyNotJoined explains why a node that may not found a cluster has found none. silent is as
// from census.
func whyNotJoined(view *membership.View, silent []string) error {
	seeds := view.Network().Seeds
	if causes, remedies := netdiag.Explain(seeds); causes != "" {
		return &Unfounded{causes, strings.TrimSuffix(remedies, ".")}
	}
	untried := len(seeds) == 0 || slices.ContainsFunc(seeds, func(s netdiag.Seed) bool { return s.Outcome == netdiag.Untried })
	if untried && len(silent) > 0 {
		return &Unfounded{"no member of a cluster has answered at --join yet", "Check that the nodes in --join are running"}
	}
	return &Unfounded{
		"all nodes in --join answer, but none is a member of a cluster",
		"To join a cluster, set --join to one of its members. Only to create a new one, set --bootstrap-expect to its number of nodes",
	}
}

// withFailedSeeds adds to u what is wrong with the seeds, and the remedies for that.
func withFailedSeeds(view *membership.View, u Unfounded) error {
	causes, remedies := netdiag.Explain(view.Network().Seeds)
	if causes != "" {
		u.Why += "; " + causes
		u.Do = strings.TrimSuffix(remedies, ".")
	}
	return &u
}

// census counts the nodes that are up and in no cluster: this one, and those at its seeds. It
// also returns the addresses of the other seeds.
func census(self *membership.Node, view *membership.View) (fresh int, silent []string) {
	counted := map[uint64]bool{self.Boot: true}
	for _, seed := range view.Seeds() {
		there := slices.ContainsFunc(view.Nodes(), func(n membership.Node) bool {
			return n.Boot == seed.Boot && up(n) && n.Cluster == ""
		})
		if there {
			counted[seed.Boot] = true
		} else {
			silent = append(silent, seed.Addr)
		}
	}
	return len(counted), silent
}

// freshNodes counts all nodes that are up and in no cluster, whether or not they are seeds.
func freshNodes(view *membership.View) (count int) {
	for _, n := range view.Nodes() {
		if up(n) && n.Cluster == "" {
			count++
		}
	}
	return count
}

// listing is the addresses of the seeds, and since when they have been the same.
type listing struct {
	addrs []string
	since time.Time
}

func seedAddrs(view *membership.View) (addrs []string) {
	for _, seed := range view.Seeds() {
		addrs = append(addrs, seed.Addr)
	}
	return addrs
}

// noteListing records when the addresses of the seeds have changed.
func (k *Keeper) noteListing(view *membership.View) {
	addrs := seedAddrs(view)
	if last := k.listing.Load(); last == nil || !slices.Equal(last.addrs, addrs) {
		k.listing.Store(&listing{addrs: addrs, since: time.Now()})
	}
}

// awaitListing returns an Unfounded while DNS may have yet to list the other nodes of the cluster.
func (k *Keeper) awaitListing(view *membership.View) error {
	var names []string
	for _, seed := range view.Network().Seeds {
		if seed.Listed && !slices.Contains(names, seed.Given) {
			names = append(names, seed.Given)
		}
	}
	addrs := seedAddrs(view)
	// Even with one replica, a name that lists only this node is more likely incomplete than not.
	if len(names) == 0 || len(addrs) >= max(2, k.cfg.Replicas) {
		return nil
	}
	left := shortListWaits * k.cfg.FoundingWait
	if last := k.listing.Load(); last != nil && slices.Equal(last.addrs, addrs) {
		left -= time.Since(last.since)
	}
	if left <= 0 {
		return nil
	}
	return &Unfounded{
		fmt.Sprintf("--join %s gives only %s, so this node waits another %s for DNS to list more nodes before it bootstraps a cluster",
			strings.Join(names, ","), english.Plural(len(addrs), "address", "addresses"), (left + k.cfg.FoundingWait).Round(time.Second)),
		"Set --bootstrap-expect to the number of nodes, which never bootstraps with fewer and does not wait once they are up",
	}
}

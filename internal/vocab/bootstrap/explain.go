package bootstrap

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Explanation says why a node waits, and what an operator can do. Neither part ends with a period.
type Explanation struct{ Why, Do string }

const waitBriefly = "Wait a few seconds"

// Explain describes the reason that [Decide] has returned for the same arguments. The result is zero if
// nothing holds the node up.
func Explain(reason Reason, self Self, e *Evidence) Explanation {
	switch reason {
	case TwoClusters:
		return Explanation{"the seeds belong to different clusters: " + e.Conflict(), "Set --join to members of one cluster"}
	case IncompatibleSeed:
		return Explanation{"this node will not bootstrap or join, because the seed " + e.Incompatible.Why, e.Incompatible.Do}
	case Quarantined:
		return Explanation{
			"the store has lost data and is quarantined",
			"It rejoins once the other members are healthy. If `thunderdb status` says that they cannot rebuild it, run `thunderdb recover`",
		}
	case CallPending:
		return Explanation{"a cluster expects a member at this address, which may be this node", waitBriefly}
	case SeedNamesCluster:
		return explainClaims(e)
	case NodeMissing:
		return explainMissing(self, e)
	case OnlyJoins:
		return explainNoMember(e)
	case AddressExpected:
		return explainExpectedAddress(e)
	case TooFewNodes:
		return withFailedSeeds(e, Explanation{
			fmt.Sprintf("--bootstrap-expect waits for %d nodes, and has found %d", self.Expect, e.EmptyNodes),
			"Start the other nodes with the same --join, or with this node as their seed",
		})
	case TooFewSeeds:
		missing := strings.Join(e.SeedsBelow(self.needs(Offering)), ", ")
		return withFailedSeeds(e, Explanation{
			"--bootstrap waits until a majority of the nodes in --join are up and in no cluster; missing: " + missing,
			"Start them with this node in their --join. If they are running, `thunderdb status` there says what they wait for",
		})
	case ShortDNSList:
		return explainShortList(self, e)
	case OtherCandidate:
		return Explanation{e.Candidates[0] + " is about to bootstrap one", waitBriefly + ". If nothing happens, run `thunderdb status` on that node"}
	case NotConfirmed:
		return Explanation{
			"too few seeds have agreed that this node bootstraps a cluster; missing: " + strings.Join(e.SeedsBelow(Confirming), ", "),
			waitBriefly + ". If nothing happens, check `thunderdb status` and the log on those nodes",
		}
	}
	return Explanation{}
}

// Remedy returns the action that [Explain] advises first for a reason.
func Remedy(reason Reason, e *Evidence) remedy.Action {
	switch reason {
	case IncompatibleSeed:
		return remedy.Upgrade
	case TwoClusters, AddressExpected:
		return remedy.CorrectSeeds
	case ShortDNSList:
		return remedy.ChangeSettings
	case NodeMissing:
		return remedy.StartSeeds
	case OnlyJoins, TooFewNodes, TooFewSeeds:
		for _, seed := range e.Contacts {
			if seed.Outcome.Failed() {
				return seed.Action()
			}
		}
		if reason == OnlyJoins && !e.awaitsFirstAnswer() {
			return remedy.CorrectSeeds
		}
		return remedy.StartSeeds
	}
	return remedy.Wait
}

// awaitsFirstAnswer reports whether some seed has neither answered nor failed.
func (e *Evidence) awaitsFirstAnswer() bool {
	isUntried := func(s netdiag.Seed) bool { return s.Outcome == netdiag.Untried }
	untried := len(e.Contacts) == 0 || slices.ContainsFunc(e.Contacts, isUntried)
	return untried && len(e.SeedsBelow(Empty)) > 0
}

func explainClaims(e *Evidence) Explanation {
	claim := slices.MaxFunc(e.Claims, func(a, b Claim) int { return cmp.Compare(a.Standing, b.Standing) })
	if claim.Standing == Joining {
		return Explanation{
			fmt.Sprintf("the seed %s is still joining cluster %s", claim.Addr, claim.Cluster),
			"Wait until it has joined; `thunderdb status` on that node says what it needs. Or add a member of that cluster to --join",
		}
	}
	return Explanation{
		fmt.Sprintf("the seed %s has data of cluster %s, but has not reached a majority of its members", claim.Addr, claim.Cluster),
		"Keep that node running, and this node joins its cluster within a minute. If this node should have data too, check its --store and volume. " +
			"Only to discard that cluster, restart the seed with an empty store",
	}
}

func explainMissing(self Self, e *Evidence) Explanation {
	why := "a node that may have bootstrapped or joined a cluster is unreachable"
	if e.Seedless {
		why = "the cluster that expects this node is unreachable"
	}
	why += "; missing: " + strings.Join(e.Awaited(), ", ")
	if causes, _ := netdiag.Explain(e.Contacts); causes != "" {
		why += "; " + causes
	}
	return Explanation{why, adviseOnMissing(self, e)}
}

// adviseOnMissing mentions giving up the missing nodes only once all are overdue, because a healthy node on a busy
// machine can miss a probe.
func adviseOnMissing(self Self, e *Evidence) string {
	if !self.MayCreate {
		return "Start the missing nodes, check the network, or set --join to a member that is running"
	}
	do := "Start the missing nodes, or check the network"
	mayReturnSoon := func(m Missing) bool { return !m.Overdue }
	if slices.ContainsFunc(e.Missing, mayReturnSoon) {
		return do
	}
	do += ". Only if their data is permanently lost, start empty nodes with their names, or restart the waiting nodes"
	if self.Durable {
		do += " with empty stores"
	}
	return do
}

// explainNoMember advises to bootstrap only if all seeds have answered, because a silent one may be in a cluster.
func explainNoMember(e *Evidence) Explanation {
	if causes, remedies := netdiag.Explain(e.Contacts); causes != "" {
		return Explanation{causes, strings.TrimSuffix(remedies, ".")}
	}
	if e.awaitsFirstAnswer() {
		return Explanation{"no member of a cluster has answered at --join yet", "Check that the nodes in --join are running"}
	}
	return Explanation{
		"all nodes in --join answer, but none is a member of a cluster",
		"To join a cluster, set --join to one of its members. Only to create a new one, set --bootstrap-expect to its number of nodes",
	}
}

func explainExpectedAddress(e *Evidence) Explanation {
	expects := fmt.Sprintf("but cluster %s expects a member at its address", e.Foreign[0])
	if e.SeedAddrs == 0 {
		return Explanation{"this node has no --join, " + expects, "To rejoin, set --join to a member of that cluster"}
	}
	return Explanation{"--join lists only this node, " + expects, "To rejoin, add another member to --join; for a new cluster, omit --join"}
}

func explainShortList(self Self, e *Evidence) Explanation {
	left := (dnsWait(self, e) + self.Listen).Round(time.Second)
	return Explanation{
		fmt.Sprintf("--join %s gives only %s, so this node waits another %s for DNS to list more nodes before it bootstraps a cluster",
			strings.Join(e.dnsNames(), ","), english.Plural(e.SeedAddrs, "address", "addresses"), left),
		"Set --bootstrap-expect to the number of nodes, which never bootstraps with fewer and does not wait once they are up",
	}
}

// withFailedSeeds adds what is wrong with the seeds, and replaces the advice with the remedies for that.
func withFailedSeeds(e *Evidence, x Explanation) Explanation {
	if causes, remedies := netdiag.Explain(e.Contacts); causes != "" {
		x.Why += "; " + causes
		x.Do = strings.TrimSuffix(remedies, ".")
	}
	return x
}

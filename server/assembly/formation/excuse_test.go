package formation

import (
	"slices"
	"time"
)

// A second cluster is excused only if no node that remembers the first one was reachable while the creator
// listened (docs/reference/networks.md). A node with seeds also needs a seed that has lost its store, because the seeds save
// what they know. The rules use the state of the machines and of DNS, not what the nodes believe.

// excuse is why a creator could not have known of a cluster. `make sim` counts each.
type excuse string

const (
	noExcuse       excuse = ""
	allDown        excuse = "all members were down or cut off"
	creatorCutOff  excuse = "its creator was cut off"
	addressUnknown excuse = "no seed resolved to the new address in time"
)

// listenTime is how long a node without seeds listens for its cluster. A node with seeds listens longer.
const listenTime = 2*time.Second + observeEvery

// excuseFor returns why a node may create a cluster although the given machines hold members of earlier ones.
func (c *census) excuseFor(creator *machine, members []*machine) excuse {
	if len(creator.join().Seeds) > 0 && slices.ContainsFunc(members, c.seedsRemember) {
		return noExcuse
	}
	listenedSince := time.Now().Add(-listenTime)
	if creator.lastDisturbed.After(listenedSince) {
		return creatorCutOff
	}
	found := allDown
	for _, member := range members {
		since, runs := c.callingSince[member.name]
		if !runs || since.After(listenedSince) {
			continue
		}
		if c.metAt[meeting{member.storage, creator.ip}] || member.resolves(creator) || creator.resolves(member) {
			return noExcuse
		}
		found = addressUnknown
	}
	return found
}

// seedsRemember reports whether every majority of the seeds must know of a member's cluster, or of its creator's intent.
func (c *census) seedsRemember(member *machine) bool {
	earlier := c.memberships[member.storage].cluster
	hasForgotten := func(m *machine) bool { return m != member && m.emptied.After(earlier.created) }
	if earlier.grown {
		return !earlier.inOutage
	}
	return !earlier.inOutage && !slices.ContainsFunc(c.w.machines, hasForgotten)
}

// resolves reports whether a seed of m has led to the address of another machine for at least listenTime.
func (m *machine) resolves(other *machine) bool {
	seeds := m.join().Seeds
	if slices.Contains(seeds, other.ip.String()) {
		return true
	}
	hasName := slices.Contains(seeds, other.name) || slices.Contains(seeds, serviceName)
	if !hasName || !other.listed {
		return false
	}
	// A resolver that is repaired empties its cache, but a slow lookup may still be in flight.
	mayBeFaulty := time.Since(m.w.began) < resolverFaultsLast+m.resolver.Delay+listenTime
	if mayBeFaulty && (m.resolver.Omit > 0 || m.resolver.Delay > 300*ms) {
		return false
	}
	return time.Since(other.listedAt) >= m.resolver.TTL+listenTime-2*observeEvery
}

package membership

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/bootstrap"
)

// maxOffers limits the size of answers.offers. Dropping offers is safe, because nodes repeat them.
const maxOffers = 1024

// answers holds what the seeds have told a node that has no ring. It is safe for concurrent use.
type answers struct {
	mu sync.Mutex // guards the fields below
	// by has an element for each address that a seed resolves to, or recently did.
	by map[string]*answer
	// offers holds the time of each node's latest offer, by boot ID. With an offer, a node that uses this one
	// as a seed agrees to be counted toward bootstrapping a cluster.
	offers map[uint64]time.Time
	// candidate is true while this node announces that it is about to bootstrap a cluster (NodeMeta.Founding).
	candidate bool
}

// answer is the latest answer from one address.
type answer struct {
	stamp
	// listed says that a seed still resolves to the address.
	listed bool
	// first and last are the times of the first and the latest answer with this boot ID and cluster ID.
	first, last time.Time
	// informed is the time of the first answer since this node became a bootstrap candidate, or zero. That
	// exchange told the seed of the candidacy, because each exchange carries this node's metadata.
	informed time.Time
}

// list sets the addresses of the seeds. It forgets the other addresses that have not answered since a given time.
func (a *answers) list(addrs []string, since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.by == nil {
		a.by = make(map[string]*answer)
	}
	for _, old := range a.by {
		old.listed = false
	}
	for _, addr := range addrs {
		if a.by[addr] == nil {
			a.by[addr] = new(answer)
		}
		a.by[addr].listed = true
	}
	maps.DeleteFunc(a.by, func(_ string, old *answer) bool { return !old.listed && old.last.Before(since) })
}

// note records the gossip header with which a dialed address answered. It ignores addresses that are not seeds.
func (a *answers) note(addr string, said stamp) {
	a.mu.Lock()
	defer a.mu.Unlock()
	latest := a.by[addr]
	if latest == nil {
		return
	}
	latest.last = time.Now()
	if latest.boot != said.boot || latest.cluster != said.cluster {
		latest.first = latest.last
		latest.informed = time.Time{}
	}
	if a.candidate && latest.informed.IsZero() {
		latest.informed = latest.last
	}
	latest.stamp = said
}

// noteOffer records that the node with the given boot ID uses this one as a seed, and is willing to bootstrap a
// cluster with it.
func (a *answers) noteOffer(boot uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.offers == nil || len(a.offers) >= maxOffers {
		a.offers = make(map[uint64]time.Time)
	}
	a.offers[boot] = time.Now()
}

// setCandidate records whether this node is a bootstrap candidate. A change discards the seeds' earlier
// confirmations, because they apply to only one candidacy.
func (a *answers) setCandidate(candidate bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.candidate == candidate {
		return
	}
	a.candidate = candidate
	for _, latest := range a.by {
		latest.informed = time.Time{}
	}
}

// mutual returns the boot ID of the seed at addr if that node has offered to bootstrap a cluster with this one,
// and otherwise 0.
func (a *answers) mutual(addr string) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if latest := a.by[addr]; latest != nil && !a.offers[latest.boot].IsZero() {
		return latest.boot
	}
	return 0
}

// replies returns how far each seed that has answered supports a bootstrap, by address. A seed merges this
// node's metadata only after it has answered. Its offer therefore confirms this node's candidacy only if it
// arrives at least Timing.Silence after the exchange that announced the candidacy.
func (a *answers) replies(timing *Timing) map[string]seedReply {
	a.mu.Lock()
	defer a.mu.Unlock()
	replies := make(map[string]seedReply)
	for addr, latest := range a.by {
		reply := seedReply{boot: latest.boot}
		switch offered := a.offers[latest.boot]; {
		case latest.last.IsZero():
			continue
		case latest.cluster != "":
			reply.support = bootstrap.Silent
		case offered.IsZero():
			reply.support = bootstrap.Empty
		case latest.informed.IsZero() || offered.Sub(latest.informed) < timing.Silence:
			reply.support = bootstrap.Offering
		default:
			reply.support = bootstrap.Confirming
		}
		replies[addr] = reply
	}
	return replies
}

// claims returns the recent answers that name a cluster, sorted by address.
func (a *answers) claims(timing *Timing, now time.Time) []bootstrap.Claim {
	a.mu.Lock()
	defer a.mu.Unlock()
	var claims []bootstrap.Claim
	for _, addr := range slices.Sorted(maps.Keys(a.by)) {
		latest := a.by[addr]
		if latest.cluster != "" && now.Sub(latest.last) < latest.validity(timing) {
			claims = append(claims, bootstrap.Claim{Addr: addr, Cluster: family(latest.cluster), Standing: latest.standing(timing)})
		}
	}
	return claims
}

// validity returns how long an answer that names a cluster stays valid. If the node has data, the answer must
// outlast a restart or a gap in DNS. If it is only joining, the answer must last until the next one.
func (a *answer) validity(timing *Timing) time.Duration {
	nextAnswer := timing.Stream + timing.Silence + 2*timing.Join
	if isAdmitted(a.cluster) {
		return max(nextAnswer, timing.overdue())
	}
	return nextAnswer
}

// standing returns the seed's relation to the cluster that its answer names. An address that is no longer a
// seed never counts as a member, because it is not dialed, and so this node could not join through it.
func (a *answer) standing(timing *Timing) bootstrap.Standing {
	switch {
	case a.listed && a.member:
		return bootstrap.Member
	case !isAdmitted(a.cluster):
		return bootstrap.Joining
	case a.listed && a.last.Sub(a.first) >= timing.Dead:
		return bootstrap.Stranded
	}
	return bootstrap.Unconfirmed
}

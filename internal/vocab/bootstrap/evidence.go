package bootstrap

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// Self is a node's settings and state. It never decides whether the node joins, so a caller that acts only on
// that may pass the zero value.
type Self struct {
	Name string
	// MayCreate says that the node's flags allow it to create a cluster.
	MayCreate bool
	// Expect is the value of --bootstrap-expect, or 0.
	Expect   int
	Replicas int
	// Listen is how long the node must be a candidate.
	Listen time.Duration

	// Durable says that the node's store may outlive its process.
	Durable bool
	// Quarantined says that the store has lost data, and waits for its cluster or an operator.
	Quarantined bool
	// Recovering says that an operator has asked to continue with the nodes that are there.
	Recovering bool

	// CandidateFor is how long the node has been a candidate without interruption.
	CandidateFor time.Duration
	// SeedsStableFor is how long the addresses of the seeds have not changed.
	SeedsStableFor time.Duration
}

// Evidence is what gossip has shown to a node without a cluster.
type Evidence struct {
	Signs
	// Seeds has an element for each other node among the seeds, and for each address without a node.
	Seeds []Seed
	// SeedAddrs counts the addresses of the seeds, including the node's own.
	SeedAddrs int
	// Contacts says how the latest connection to each seed has ended.
	Contacts []netdiag.Seed
	// Incompatible describes a seed that runs an incompatible release, and is zero if there is none.
	Incompatible Explanation
	// EmptyNodes counts the running nodes without a cluster, including this one, whether or not they are seeds.
	EmptyNodes int
	// Candidates holds the sorted names of the other candidates that are running.
	Candidates []string
	// Foreign holds the IDs of the clusters that have contacted the node's address.
	Foreign []string
}

// Signs is the part of the evidence that points to an existing cluster.
type Signs struct {
	// Seedless says that the node has no seeds but itself, so that only calls can lead it to a cluster.
	Seedless bool
	// Claims is sorted by address.
	Claims []Claim
	// Call is the latest call for this node's name, or zero if none is recent.
	Call Call
	// CallPending says that a cluster has contacted the node's address, and may yet call it by name.
	CallPending bool
	// Missing is sorted by name.
	Missing []Missing
}

// Equal reports whether two values are the same.
func (s *Signs) Equal(o *Signs) bool {
	sameCalls := s.Seedless == o.Seedless && s.Call == o.Call && s.CallPending == o.CallPending
	return sameCalls && slices.Equal(s.Claims, o.Claims) && slices.Equal(s.Missing, o.Missing)
}

// Seed is an address in --join, or a name that does not resolve.
type Seed struct {
	Addr    string
	Support Support
}

// Support is how far a seed agrees to a new cluster. Each value after Silent includes those before it.
type Support int

const (
	// Silent means that the seed is not known to be running without a cluster.
	Silent Support = iota
	// Empty means that the seed is running, and has no cluster.
	Empty
	// Offering means that it has this node as a seed too, and has offered to form a cluster; see [MayOffer].
	Offering
	// Confirming means that it has repeated its offer after saving that this node is a candidate.
	Confirming
)

// Claim is a seed's recent answer that names a cluster.
type Claim struct {
	Addr string
	// Cluster is the cluster's ID without its generation.
	Cluster  string
	Standing Standing
}

// Standing is a seed's relation to the cluster that it names.
type Standing int

const (
	// Joining means that the seed has not been admitted. Its cluster may not exist any more.
	Joining Standing = iota
	// Unconfirmed means that it has a ring, but no majority has answered it since it started, or it has just left.
	Unconfirmed
	// Stranded means that it has been unconfirmed for longer than a node that has left remembers its cluster.
	Stranded
	// Member means that it is a confirmed member, or sees another running node that has the ring.
	Member
)

// Call is a member's message that its cluster expects this node.
type Call struct {
	Name, Addr string
	// Cluster is the cluster's ID without its generation.
	Cluster string
}

// Missing is an unreachable node that was a candidate, or a member of a cluster that this node was joining.
type Missing struct {
	Name string
	// Durable says that the node's store may outlive its process.
	Durable bool
	// Overdue says that it has been unreachable for longer than a restart usually takes.
	Overdue bool
}

// SeedsBelow returns the addresses of the seeds that give less support than wanted.
func (e *Evidence) SeedsBelow(wanted Support) []string {
	var addrs []string
	for _, seed := range e.Seeds {
		if seed.Support < wanted {
			addrs = append(addrs, seed.Addr)
		}
	}
	return addrs
}

// majority reports whether most of the seeds, with this node as one of them, give the wanted support.
func (e *Evidence) majority(wanted Support) bool {
	return 2*len(e.SeedsBelow(wanted)) < len(e.Seeds)+1
}

// claims returns the claims of one standing.
func (e *Evidence) claims(standing Standing) []Claim {
	return slices.DeleteFunc(slices.Clone(e.Claims), func(c Claim) bool { return c.Standing != standing })
}

// dnsNames returns the seeds that are DNS names.
func (e *Evidence) dnsNames() []string {
	var names []string
	for _, seed := range e.Contacts {
		if seed.Listed && !slices.Contains(names, seed.Given) {
			names = append(names, seed.Given)
		}
	}
	return names
}

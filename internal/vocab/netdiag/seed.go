package netdiag

import (
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Seed is the latest contact with one address of a seed.
type Seed struct {
	Given   string  `json:"given"`          // as in --join
	Addr    string  `json:"addr,omitempty"` // ip:port, or "" if Given does not resolve
	Outcome Outcome `json:"outcome,omitempty"`
	// Cluster is the ID of the cluster that the node at Addr is a member of, if that is not this
	// node's cluster.
	Cluster string `json:"cluster,omitempty"`
	// Listed says that Addr comes from a DNS name, which may list more addresses later.
	Listed bool `json:"-"`
}

// String names the seed as the operator has given it, and its address if that differs.
func (s Seed) String() string {
	if s.Listed && s.Addr != "" {
		return fmt.Sprintf("%s (%s)", s.Given, s.Addr)
	}
	if s.Addr != "" {
		return s.Addr
	}
	return s.Given
}

// Action returns the action that [Seed.Remedy] advises first.
func (s Seed) Action() remedy.Action {
	switch {
	case s.Outcome.WrongPort(), s.Outcome == Unresolved:
		return remedy.CorrectSeeds
	case s.Outcome == Refused:
		return remedy.StartSeeds
	case s.Outcome == OtherKey:
		return remedy.CorrectToken
	}
	return remedy.CheckNetwork
}

// Remedy says in sentences what to do about a seed that has failed.
func (s Seed) Remedy() string {
	switch {
	case s.Outcome.WrongPort():
		return "Set --join to that node's --gossip address, which has port 7946 by default."
	case s.Outcome == Unresolved:
		return "Correct the name in --join, or wait until DNS lists it."
	case s.Outcome == Refused:
		return "Start the seed node, with a --gossip address that this host can reach, or set --join to a member that is running." + s.composeHint()
	case s.Outcome == Silent:
		return "Check that the seed node is not paused or overloaded, and that the network carries full-size packets (MTU)."
	case s.Outcome == OtherKey:
		return "Give all nodes the same --token."
	}
	return "Check that the seed's host is up and that firewalls allow its gossip port over TCP and UDP, or set --join to a member that is running."
}

// maxNamed is how many seeds one message names.
const maxNamed = 4

// Explain describes the seeds that have failed, and returns their remedies, each once. Both are
// empty if none has failed.
func Explain(seeds []Seed) (causes, remedies string) {
	var what, do []string
	for _, s := range seeds {
		if !s.Outcome.Failed() {
			continue
		}
		what = append(what, fmt.Sprintf("the seed %s %s", s, s.Outcome.Predicate()))
		if !slices.Contains(do, s.Remedy()) {
			do = append(do, s.Remedy())
		}
	}
	if len(what) > maxNamed {
		what = append(what[:maxNamed-1], fmt.Sprintf("%d more have failed", len(what)-maxNamed+1))
	}
	return strings.Join(what, "; "), strings.Join(do, " ")
}

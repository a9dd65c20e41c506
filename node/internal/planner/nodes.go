package planner

import (
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

var (
	// ErrNoMajority is the ErrTooFew of a change for which no vote could pass.
	ErrNoMajority = fmt.Errorf("%w: a majority of the members is down", ErrTooFew)
	// ErrQuarantined is the reason why a node with a quarantined store cannot join.
	ErrQuarantined = errors.New("its store is quarantined: see thunderdb status")
)

// Nodes is what the planning node knows of itself and the other nodes.
type Nodes struct {
	// Name and Storage identify the planning node.
	Name    string
	Storage uint64
	View    *membership.View
	// Regrouping says that a generation has just begun, so gossip may not have met all of its members again.
	Regrouping bool
	// MayWithdraw says that this node lacks the space for its transfer, and has no recovered data that others need.
	MayWithdraw bool
	// Replies has the answers of joining nodes, by the storage ID under which they were asked.
	Replies map[uint64]Reply
}

// Reply is what a joining node says about its store.
type Reply struct {
	// Err is set if the node has not answered. The other fields are then ignored.
	Err     error
	Storage uint64
	// Removed says that the store was a member before, and Merging that it has recovered data that others may lack.
	Removed, Merging   bool
	Quarantined, Cache bool
}

// Up reports whether a node can be asked. A suspect may still answer.
func Up(n membership.Node) bool { return n.Status != membership.Down && n.Status != "" }

// AsMember returns the member that a node's settings describe.
func AsMember(n *membership.Node) ring.Member {
	return ring.Member{Name: n.Name, Storage: n.Storage, Weight: max(1, n.Weight), Zone: n.Zone}
}

// IsUp reports whether a member is up with its store. The planning node always is.
func (ns Nodes) IsUp(m ring.Member) bool {
	n, _ := ns.View.Find(m.Name)
	return ns.runs(&n, m)
}

func (ns Nodes) runs(n *membership.Node, m ring.Member) bool {
	return m.Storage == ns.Storage || (Up(*n) && n.Storage == m.Storage)
}

// MayBeUp reports whether a member is up, or is missing from gossip only because a generation has just begun. A repeated
// command must not take it for down: the other members are missing too, and would be removed with it.
func (ns Nodes) MayBeUp(m ring.Member) bool {
	_, known := ns.View.Find(m.Name)
	return ns.IsUp(m) || (ns.Regrouping && !known)
}

// MajorityUp reports whether enough members of a version are up to decide on the next one.
func (ns Nodes) MajorityUp(r *ring.Record) bool { return ringrules.Majority(r, ns.IsUp) }

func (ns Nodes) levels() membership.Levels {
	self, _ := ns.View.Find(ns.Name)
	return self.Levels
}

// needReplies returns a MissingInput unless all the nodes have been asked.
func (ns Nodes) needReplies(nodes []ring.Member) error {
	missing := filter(nodes, func(m ring.Member) bool {
		_, asked := ns.Replies[m.Storage]
		return !asked
	})
	if len(missing) > 0 {
		return &MissingInput{Replies: missing}
	}
	return nil
}

// eligible returns the nodes whose replies allow them to join. The others become omissions.
func (c *cluster) eligible(joining []ring.Member) ([]ring.Member, error) {
	if err := c.needReplies(joining); err != nil {
		return nil, err
	}
	var eligible []ring.Member
	for _, m := range joining {
		if err := c.checkReply(m); err != nil {
			c.omissions = append(c.omissions, Omission{What: m.Name + " cannot join", Why: err})
			continue
		}
		eligible = append(eligible, m)
	}
	return eligible, nil
}

// checkReply returns an error unless a node has answered and can be a member.
func (c *cluster) checkReply(m ring.Member) error {
	reply, asked := c.Replies[m.Storage]
	switch {
	case !asked:
		return &MissingInput{Replies: []ring.Member{m}}
	case reply.Err != nil:
		return reply.Err
	case reply.Storage != m.Storage:
		return fmt.Errorf("its storage ID is %x, but gossip reports %x", reply.Storage, m.Storage)
	case reply.Removed:
		return errors.New("its store was removed from the ring, and has to be emptied")
	case reply.Quarantined:
		return ErrQuarantined
	case reply.Cache != c.record.Cache:
		return fmt.Errorf("a cluster cannot mix Memcached with other stores (its store evicts entries: %v; the members' stores do: %v)", reply.Cache, c.record.Cache)
	}
	return nil
}

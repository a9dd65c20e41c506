package node

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Stopping makes the node not ready, for the process is about to end. It
// serves on until Run's context ends.
func (n *Node) Stopping() { n.stopping.Store(true) }

// notReady is Serves for who has just found no ring: it is never nil, though a ring
// may have come meanwhile.
func (n *Node) notReady() error { return cmp.Or(n.Serves(), ErrNotReady) }

// Serves returns nil when the node is a member of the ring and runs operations, with the
// help of the others where its store does not do its part. Else it returns an error that
// says what it waits for, and is ErrNotReady.
func (n *Node) Serves() error {
	if missing := n.waits(); missing != nil {
		return fmt.Errorf("%w: %w", ErrNotReady, missing)
	}
	return nil
}

// waits returns what keeps this node from serving, nil where nothing does.
func (n *Node) waits() error {
	if err := n.idles(); err != nil {
		return err
	}
	if s := n.keeper.State(); s.Self < 0 {
		return n.notIn(s)
	}
	return nil
}

// idles returns what keeps this node from doing its part as a member, nil where nothing
// does. One that leaves does its part, until the ring has settled without it.
func (n *Node) idles() error {
	s := n.keeper.State()
	switch {
	case n.stopping.Load():
		return errors.New("shutting down")
	case s == nil:
		return cmp.Or(n.keeper.Unfounded(), topology.ErrNoRing)
	case !n.pool.Joined():
		return errors.New("not in the gossip pool yet: no member has answered")
	case s.Overtaken != "":
		return fmt.Errorf("this node was force-removed from cluster %s, which is now %s; restart it with an empty store to rejoin", s.Cluster(), s.Overtaken)
	case !s.Confirmed:
		return fmt.Errorf("ring %d is not confirmed yet by a majority of its members", s.Version())
	case s.Self < 0 && (s.Read.IndexOf(n.id) < 0 || s.Forgotten(n.id)):
		return n.notIn(s)
	}
	return nil
}

// notIn says why this node is no member of the ring.
func (n *Node) notIn(s *topology.State) error {
	if s.Forgotten(n.id) {
		return fmt.Errorf("it was removed while it was down, and rejoins when the rebalance to ring %d is complete", s.Version())
	}
	var down []string
	members, isUp := s.Ring.Members(), health.UpIn(n.pool.View())
	for i := range members {
		if !isUp(&members[i]) {
			down = append(down, members[i].Name)
		}
	}
	if len(down) == 0 {
		return fmt.Errorf("not a member of ring %d yet", s.Version())
	}
	return fmt.Errorf("not a member of ring %d yet: waiting for %s, down; run thunderdb status against a member for details", s.Version(), strings.Join(down, ", "))
}

// Ready returns nil when the node serves, its store does its work, and it holds what it
// is a replica of: then another may be stopped, or lost. Else it returns an error that
// says what it waits for, and is ErrNotReady. That others are there, it does not ask: see
// Reaches. A store that becomes full later changes nothing, for it can be read: see
// Stats.Lacks.
func (n *Node) Ready() error {
	if err := n.takesPart(); err != nil {
		return err
	}
	if err := n.missesCopies(); err != nil {
		return fmt.Errorf("%w: %w", ErrNotReady, err)
	}
	n.proven.Store(true)
	return nil
}

// takesPart is Ready whatever the store refuses.
func (n *Node) takesPart() error {
	if err := n.Serves(); err != nil {
		return err
	}
	var missing []error
	if !n.keeper.State().Filled {
		missing = append(missing, n.filling())
	}
	if err := n.stall.Stalled(); err != nil {
		missing = append(missing, err)
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNotReady, errors.Join(missing...))
}

// filling says how far this node is with fetching what it is a replica of.
func (n *Node) filling() error {
	_, coming, moved := n.upkeep.Transfer()
	waiting := n.keeper.Waiting(n.pool.View())
	switch {
	case coming > 0:
		return fmt.Errorf("%w: %d partitions remaining, %d bytes received", ErrFilling, coming, moved)
	case len(waiting) > 0:
		return fmt.Errorf("%w: waiting for %s", ErrFilling, strings.Join(waiting, ", "))
	}
	return ErrFilling
}

// Reaches returns nil when clients can read and write some keys through this node at the
// default consistency. Else so many others are down, or out of reach, that it can only
// answer reads that ask for a single replica; the error says so, and is ErrNotReady.
func (n *Node) Reaches() error {
	if err := n.cutOff(); err != nil {
		return fmt.Errorf("%w: %w", ErrNotReady, err)
	}
	return nil
}

// Started returns nil once the node has joined and holds its copies, whatever becomes of the
// others and of its store after that: a new process would do no better. Else the error is
// that of Ready.
func (n *Node) Started() error {
	if s := n.keeper.State(); s != nil && s.Filled && (s.Confirmed || s.Overtaken != "") {
		return nil
	}
	return n.Ready()
}

// cutOff returns an error where no key can be read or written through this node at the
// default consistency, since too few others are there.
func (n *Node) cutOff() error {
	s, view := n.keeper.State(), n.pool.View()
	if s == nil {
		return nil
	}
	here := health.UpIn(view)
	up := 0
	for _, m := range s.Ring.Members() {
		if here(&m) {
			up++
		}
	}
	if up == len(s.Ring.Members()) || health.Cover(s, here).Unserved < s.Ring.Partitions() {
		return nil
	}
	return fmt.Errorf("no quorum is reachable, so only reads with r=1 work: %s sees %d of %d members", n.cfg.Name, up, len(s.Ring.Members()))
}

// lacking returns why this node does not hold all that it is a replica of, nil where it
// does as far as it knows.
func (n *Node) lacking() error {
	if s := n.keeper.State(); s == nil || s.Ring.Copies() == 1 {
		return nil
	}
	compared := time.Now().Add(-replica.LackAge)
	if repairs, ok := n.upkeep.Repairs(); ok {
		compared = repairs.Compared
	}
	return n.replica.Lacks.Since(compared)
}

// missesCopies returns what Ready waits for: copies that this node has lacked since its
// process began. It does not where no member has been up for longer, or nobody would be
// ready after all were restarted over full disks.
func (n *Node) missesCopies() error {
	why := n.lacking()
	_, compares := n.upkeep.Repairs()
	if why == nil || n.proven.Load() || !errors.Is(why, kv.ErrFull) || !compares {
		return nil
	}
	for _, other := range n.pool.View().Nodes() {
		if other.Member && other.Status != membership.Down && other.Boot < n.cfg.Boot {
			return fmt.Errorf("it is missing writes because its store is full: %w", why)
		}
	}
	return nil
}

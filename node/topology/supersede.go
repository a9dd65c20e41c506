package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// A node normally joins after the rebalance in progress. If that lacks space, the node is the remedy,
// so the member that lacks space cancels the rebalance and admits the node in one record.
//
// Joins and forgotten members carry over to that record. Other changes do not: a member holds both its old
// and its new partitions until the end, so they may fit only after the join has freed space.

const (
	// stuckAfter is how long a transfer must lack space. Compaction or deletes may free some meanwhile.
	stuckAfter = 10 * time.Second
	// remindFor is how long the status names a command that a join has superseded.
	remindFor = time.Hour
)

// shortage is a period in which this node's transfer lacks space.
type shortage struct {
	version uint64    // It is the newest ring version, or 0 if there is no shortage.
	due     time.Time // From then on, this node may supersede that version.
}

// lacksSpace reports whether this node's last attempt to sync has failed for lack of space.
func (k *Keeper) lacksSpace() bool { return errors.Is(k.Hindrance(), kv.ErrFull) }

// supersede admits the nodes that wait for a rebalance for which this node lacks the space.
func (d *driver) supersede(ctx context.Context, s *State, view *membership.View) {
	if !d.lacksSpace() || s.hardState.toSync() == 0 {
		d.shortage = shortage{}
		return
	}
	if d.shortage.version != s.Version() {
		d.shortage = shortage{version: s.Version(), due: time.Now().Add(stuckAfter)}
	}
	v := d.survey(s, view)
	waiting := d.waitingNodes(s, v)
	if len(waiting) == 0 || !v.routine() || time.Now().Before(d.shortage.due) {
		return
	}
	d.shortage.due = time.Now().Add(maxPause)
	if err := d.admitInstead(ctx, s, waiting); !errors.Is(err, errOvertaken) {
		d.complain("cannot admit new nodes in place of the rebalance that lacks space", err)
	}
}

// waitingNodes returns the candidates that would be additional members.
func (d *driver) waitingNodes(s *State, v *survey) []ring.Member {
	self, _ := v.view.Find(d.cfg.Name)
	var waiting []ring.Member
	for _, n := range v.candidates {
		if _, nameTaken := find(s, n.Name); !nameTaken && n.Levels.Required >= self.Levels.Required {
			waiting = append(waiting, asMember(&n))
		}
	}
	return waiting
}

// admitInstead proposes the record that cancels the rebalance and admits nodes.
func (d *driver) admitInstead(ctx context.Context, s *State, waiting []ring.Member) error {
	record, err := d.cancelling(s, func(ring.Member) bool { return true })
	if err != nil {
		return err
	}
	waiting = d.answering(ctx, s, waiting)
	if len(waiting) == 0 {
		return nil
	}
	for _, m := range waiting {
		record.Members = append(record.Members, m)
		// Space is short, so the members must not receive the new node's partitions. A node with the name
		// of a forgotten member gets exactly the place of that member.
		if record.Layout == ring.Grouped && s.Read.Index(m.Name) < 0 {
			record.Ungrouped = append(record.Ungrouped, m.Name)
		}
	}
	sortMembers(record.Members)
	return d.propose(ctx, s, record)
}

// reminder names the commands that the newest version has superseded.
type reminder struct {
	commands []string
	until    time.Time
}

// newReminder returns the reminder for a node that has just learned its newest version.
func newReminder(h *hardState) reminder {
	newest := h.newest()
	cancelled := h.record(newest.Version - 1)
	if newest.Cancels == 0 || cancelled == nil {
		return reminder{}
	}
	isAdmitted := func(m ring.Member) bool { return !mentions(cancelled, m.Storage) }
	if !slices.ContainsFunc(newest.Members, isAdmitted) {
		return reminder{} // An operator has asked for the cancellation.
	}
	return reminder{commands: undoneBy(cancelled, newest).commands(), until: time.Now().Add(remindFor)}
}

// Superseded describes the operator's commands that were recently cancelled to let a node join.
func (s *State) Superseded(now time.Time) []string {
	if now.After(s.reminder.until) {
		return nil
	}
	return s.reminder.commands
}

package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/zoning"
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
	return slices.DeleteFunc(d.admissible(v), func(m ring.Member) bool {
		_, nameTaken := find(s, m.Name)
		return nameTaken
	})
}

// admitInstead proposes the record that cancels the rebalance and admits nodes.
func (d *driver) admitInstead(ctx context.Context, s *State, waiting []ring.Member) error {
	record, err := d.cancelling(s, func(ring.Member) bool { return true })
	if err != nil {
		return err
	}
	waiting = d.answering(ctx, s, waiting)
	// Only the new nodes have to fit. The members are better off with them in any case.
	a := admission{driver: d, state: s, stores: d.measure(ctx)}
	for len(waiting) > 0 {
		p, err := d.forecastOf(s, s.withRescuers(record, waiting), a.stores)
		if err != nil {
			return err
		}
		smallest, found := a.smallestJoiner(&p, change{join: waiting})
		if !found {
			return d.propose(ctx, s, p.record)
		}
		a.reject(RejectedJoin, p.Shortage(), smallest)
		waiting = slices.DeleteFunc(waiting, func(m ring.Member) bool { return m == smallest })
	}
	d.publishRejections(ctx, rejectionNotice{Version: s.Version(), Rejections: a.rejected})
	return nil
}

// withRescuers returns a record with new members. They are ungrouped, so that the others need not receive their
// partitions. The exception is a node with the name of a forgotten member, which gets exactly that member's place.
func (s *State) withRescuers(record ring.Record, joining []ring.Member) ring.Record {
	record.Members = zoning.Effective(s.Ring, slices.Concat(record.Members, joining), record.Replicas)
	sortMembers(record.Members)
	record.Ungrouped = slices.Clone(record.Ungrouped)
	for _, m := range joining {
		former := s.formerRing(m.Name)
		wasGrouped := former != nil && !slices.Contains(former.Record().Ungrouped, m.Name)
		if record.Layout == ring.Grouped && !wasGrouped {
			record.Ungrouped = append(record.Ungrouped, m.Name)
		}
	}
	return record
}

// formerRing returns the newest live version that has a member of that name, or nil.
func (s *State) formerRing(name string) *ring.Ring {
	for _, r := range slices.Backward(s.Live) {
		if r.Index(name) >= 0 {
			return r
		}
	}
	return nil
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

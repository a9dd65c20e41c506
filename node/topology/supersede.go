package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// A new node normally waits for the current rebalance to finish. But a rebalance that is stuck for lack of
// space needs that node's capacity. The member that lacks space therefore supersedes the rebalance: it cancels
// it and admits the node in a single record.

const (
	// stuckAfter is how long a rebalance must lack space before it is superseded. Compaction or deletes may
	// free some in the meantime.
	stuckAfter = 10 * time.Second
	// remindFor is how long the status reminds the operator of a command that was canceled to let a node join.
	remindFor = time.Hour
)

// shortage is a period in which this node's transfer lacks space.
type shortage struct {
	version uint64    // It is the newest ring version, or 0 if there is no shortage.
	due     time.Time // From then on, this node may supersede that version.
}

// lacksSpace reports whether this node's last attempt to sync has failed for lack of space.
func (k *Keeper) lacksSpace() bool { return errors.Is(k.Hindrance(), kv.ErrFull) }

// supersede cancels the rebalance and admits the waiting nodes, once this node has lacked the space to finish
// it for stuckAfter.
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
	if len(waiting) == 0 || !v.Routine() || time.Now().Before(d.shortage.due) {
		return
	}
	d.shortage.due = time.Now().Add(maxPause)
	if err := d.admitInstead(ctx, s, waiting); !errors.Is(err, errOvertaken) {
		d.complain("cannot admit new nodes in place of the rebalance that lacks space", err)
	}
}

// waitingNodes returns the nodes that are ready to join, except those that have the name of an existing member.
func (d *driver) waitingNodes(s *State, v *survey) []ring.Member {
	return slices.DeleteFunc(slices.Clone(v.Admissible), func(m ring.Member) bool {
		_, nameTaken := find(s, m.Name)
		return nameTaken
	})
}

// admitInstead proposes the record that cancels the rebalance and admits nodes.
func (d *driver) admitInstead(ctx context.Context, s *State, waiting []ring.Member) error {
	p, err := d.plan(ctx, s, d.pool.View(), planner.Supersede{Join: waiting})
	if err != nil {
		return err
	}
	if p.Empty() {
		d.publishRejections(ctx, newRejectionNotice(s, &p))
		return nil
	}
	return d.propose(ctx, s, p.Record)
}

// reminder lists the operator's commands that the newest version has canceled in order to admit a node.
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
	isAdmitted := func(m ring.Member) bool { return !ringrules.Mentions(cancelled, m.Storage) }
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

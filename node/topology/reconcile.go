package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// reconcile proposes the next version if the ring differs from what it should be. It waits a
// tick for more nodes, so that those that come together join together.
func (d *driver) reconcile(ctx context.Context, s *State, view *membership.View) {
	v := d.survey(s, view)
	d.watchDown(s, v)
	c := d.wants(s, v)
	if c.Empty() || d.rejected.defers(s, &c) {
		d.wanted = time.Time{}
		d.proposals.Report(nil)
		return
	}
	if d.wanted.IsZero() {
		d.wanted = time.Now()
	}
	d.contention.follow(s)
	wait := d.cfg.tick()
	nodes := d.nodes(s, view)
	for _, m := range s.Ring.Members()[:s.Self] {
		if wait <= time.Since(d.wanted) && nodes.IsUp(m) {
			wait += d.contention.delay()
		}
	}
	if time.Since(d.wanted) < wait {
		return
	}
	d.wanted = time.Now() // the next attempt is as far away
	err := d.proposeWanted(ctx, s, c)
	if errors.Is(err, errOvertaken) {
		d.contention.losses++
		d.wanted = time.Now() // the delay must not overlap the lost attempt
		return
	}
	d.proposals.Report(err)
	d.complain("cannot change the topology yet", err)
}

// proposeWanted proposes as much of c as is possible and fits.
func (d *driver) proposeWanted(ctx context.Context, s *State, c planner.Reconcile) error {
	p, err := d.plan(ctx, s, d.pool.View(), c)
	if err != nil {
		return err
	}
	if p.Empty() || d.postpones(ctx, s, &p.Record) {
		notice := newRejectionNotice(s, &p)
		notice.Wanted = fingerprint(s, &c)
		d.publishRejections(ctx, notice)
		return nil
	}
	if err := d.propose(ctx, s, p.Record); err != nil {
		return err
	}
	logRisks(d.logger, &p)
	return nil
}

// wants returns what the next record should do: take in nodes that are up, forget members
// that have been down for too long or have lost their entries, and take over new weights and
// zones. While a change is under way, it wants only what makes that go on.
func (d *driver) wants(s *State, v *survey) planner.Reconcile {
	var c planner.Reconcile
	for _, m := range v.Down {
		a := d.Absent()[m.Storage]
		overdue := !a.Forgotten.IsZero() && !time.Now().Before(a.Forgotten)
		// Its node is back with another store, so it cannot hand over what it held any more.
		// Who comes back to a place in the newest ring replaces itself.
		n, _ := v.view.Find(m.Name)
		lost := s.Ring.IndexOf(m.Storage) < 0 && planner.Up(n) && n.Storage != 0 && n.Storage != m.Storage
		if (overdue || lost) && v.Removable(m.Storage) {
			c.Forget = append(c.Forget, m.Storage)
		}
	}
	for _, storage := range c.Forget {
		if d.onlyReplaced(storage) {
			c.Replaced = append(c.Replaced, storage)
		}
	}
	c.Alter = d.altered(s, v)
	open := d.opens(s, v, c.Forget)
	for _, m := range v.Admissible {
		admit := open
		if at := s.Ring.Index(m.Name); at >= 0 { // this removes its former store, which may only be unmounted
			admit = v.Removable(s.Ring.Members()[at].Storage)
		}
		if admit {
			c.Join = append(c.Join, m)
		}
	}
	return c
}

// A member may come back with another weight or zone than the ring has. Then the ring changes.
// That begins when no member has gone or come for a while. So there is one change if all
// members are restarted in turn, and none if one of them does not stay up.

// steadyAfter is that while. It is longer than it takes a node to be ready again.
const steadyAfter = 30 * time.Second

// altered returns members that are up with another weight or zone than they have in the ring,
// as they should be in it; none as long as that may change.
func (d *driver) altered(s *State, v *survey) []ring.Member {
	if !s.Settled() || v.Leaving || !v.Routine() || !slices.Equal(v.Altered, d.altering) {
		d.altering, d.steady = v.Altered, time.Now()
	}
	if !v.AltersRing || time.Since(d.steady) < steadyAfter {
		return nil
	}
	return v.Altered
}

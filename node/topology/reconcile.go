package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// rankDelay is how much longer each member waits than the one before it, by name, before it
// proposes a record.
const rankDelay = 500 * time.Millisecond

// contention counts this node's proposals that other proposals have interrupted.
type contention struct {
	version uint64 // of the ring that the proposals were to replace
	losses  int
}

// rankDelay returns the delay per rank for the next proposal. It doubles with each loss, so that it
// soon exceeds the duration of a vote. Otherwise members with slow stores or links would
// interrupt each other forever.
func (c contention) rankDelay() time.Duration {
	return sleep.Backoff{First: rankDelay, Max: changeTimeout}.Delay(c.losses)
}

// reconcile proposes the next version if the ring differs from what it should be. It waits a
// tick for more nodes, so that those that come together join together.
func (d *driver) reconcile(ctx context.Context, s *State, view *membership.View) {
	v := d.survey(s, view)
	d.watchDown(s, v)
	c := d.wants(s, v)
	if c.empty() || d.rejected.defers(s, &c) {
		d.wanted = time.Time{}
		d.proposals.Report(nil)
		return
	}
	if d.wanted.IsZero() {
		d.wanted = time.Now()
	}
	if d.contention.version != s.Version() {
		d.contention = contention{version: s.Version()}
	}
	wait := d.cfg.tick()
	for _, m := range s.Ring.Members()[:s.Self] {
		if wait <= time.Since(d.wanted) && d.isUp(view, m) {
			wait += d.contention.rankDelay()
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
func (d *driver) proposeWanted(ctx context.Context, s *State, c change) error {
	notice := rejectionNotice{Version: s.Version(), Wanted: c.fingerprint(s)}
	asked := len(c.join)
	c.join = d.answering(ctx, s, c.join)
	if len(c.join) < asked { // A node that does not answer replaces no member.
		c.forget = slices.DeleteFunc(c.forget, d.onlyReplaced)
	}
	if c.empty() {
		return nil
	}
	a := admission{driver: d, state: s, stores: d.measure(ctx)}
	p, err := a.choose(c)
	if err != nil {
		return err
	}
	if p.record.Version == 0 || d.postpones(ctx, s, &p.record) {
		notice.Rejections = a.rejected
		d.publishRejections(ctx, notice)
		return nil
	}
	if err := d.propose(ctx, s, p.record); err != nil {
		return err
	}
	d.logRisks(&p)
	return nil
}

// wants returns what the next record should do: take in nodes that are up, forget members
// that have been down for too long or have lost their entries, and take over new weights and
// zones. While a change is under way, it wants only what makes that go on.
func (d *driver) wants(s *State, v *survey) change {
	var c change
	for _, m := range v.down {
		a := d.Absent()[m.Storage]
		overdue := !a.Forgotten.IsZero() && !time.Now().Before(a.Forgotten)
		// Its node is back with another store, so it cannot hand over what it held any more.
		// Who comes back to a place in the newest ring replaces itself.
		n, _ := v.view.Find(m.Name)
		lost := s.Ring.IndexOf(m.Storage) < 0 && up(n) && n.Storage != 0 && n.Storage != m.Storage
		if (overdue || lost) && v.removable(m.Storage) {
			c.forget = append(c.forget, m.Storage)
		}
	}
	c.alter = d.altered(s, v)
	open := d.opens(s, v, c.forget)
	for _, m := range d.admissible(v) {
		admit := open
		if at := s.Ring.Index(m.Name); at >= 0 { // this removes its former store, which may only be unmounted
			admit = v.removable(s.Ring.Members()[at].Storage)
		}
		if admit {
			c.join = append(c.join, m)
		}
	}
	return c
}

// admissible returns the candidates that may get data, because they have closed their stores to older builds.
func (k *Keeper) admissible(v *survey) []ring.Member {
	self, _ := v.view.Find(k.cfg.Name)
	var members []ring.Member
	for _, n := range v.candidates {
		if n.Levels.Required >= self.Levels.Required {
			members = append(members, asMember(&n))
		}
	}
	return members
}

// asMember returns a node as a member.
func asMember(n *membership.Node) ring.Member {
	return ring.Member{Name: n.Name, Storage: n.Storage, Weight: max(1, n.Weight), Zone: n.Zone}
}

// awaits reports whether a node is up that should become a member.
func (s *State) awaits(n *membership.Node) bool {
	if !up(*n) || !membership.SameCluster(n.Cluster, s.Cluster()) || n.Leaving || n.Storage == 0 || s.Ring.IndexOf(n.Storage) >= 0 {
		return false
	}
	removed, _ := s.hardState.removed(n.Storage)
	return !removed
}

// possible returns a record that does c, or as much of it as it can; the zero one if it can
// do nothing.
func (d *driver) possible(s *State, c change) (ring.Record, error) {
	all := change{alter: c.alter}
	try := func(join []ring.Member, forget []uint64) {
		more := change{join: slices.Concat(all.join, join), forget: slices.Concat(all.forget, forget), alter: c.alter}
		if _, err := next(s.Live, more); err != nil {
			d.complain("cannot replace or remove a member", err)
			return
		}
		all = more
	}
	for _, m := range c.join {
		try([]ring.Member{m}, nil)
	}
	for _, storage := range c.forget {
		try(nil, []uint64{storage})
	}
	if all.empty() {
		return ring.Record{}, nil
	}
	return next(s.Live, all)
}

// answering returns the new members that answer, and so can take part in the next version.
func (k *Keeper) answering(ctx context.Context, s *State, joiners []ring.Member) []ring.Member {
	var out []ring.Member
	for i, err := range each(ctx, joiners, func(ctx context.Context, m ring.Member) error { return k.fits(ctx, s, m) }) {
		k.complain(joiners[i].Name+" cannot join", err)
		if err == nil {
			out = append(out, joiners[i])
		}
	}
	return out
}

// fits returns an error unless a node answers and can be a member.
func (k *Keeper) fits(ctx context.Context, s *State, m ring.Member) error {
	said, err := k.exchange(ctx, m.Name, k.knowledge().named())
	switch {
	case err != nil:
		return err
	case said.Storage != m.Storage:
		return fmt.Errorf("its storage ID is %x, but gossip reports %x", said.Storage, m.Storage)
	case said.wasMember() && said.version() == s.Version(): // a newer version may have taken it in
		return errors.New("its store was removed from the ring, and has to be emptied")
	case said.Held:
		return errHeld
	case said.Cache != s.hardState.newest().Cache:
		return fmt.Errorf("a cluster cannot mix Memcached with other stores (its store evicts entries: %v; the members' stores do: %v)", said.Cache, !said.Cache)
	}
	return nil
}

// A member may come back with another weight or zone than the ring has. Then the ring changes.
// That begins when no member has gone or come for a while. So there is one change if all
// members are restarted in turn, and none if one of them does not stay up.

// steadyAfter is that while. It is longer than it takes a node to be ready again.
const steadyAfter = 30 * time.Second

// altered returns members that are up with another weight or zone than they have in the ring,
// as they should be in it; none as long as that may change.
func (d *driver) altered(s *State, v *survey) []ring.Member {
	if !s.Settled() || v.leaving || !v.routine() || !slices.Equal(v.altered, d.altering) {
		d.altering, d.steady = v.altered, time.Now()
	}
	if !v.altersRing || time.Since(d.steady) < steadyAfter {
		return nil
	}
	return v.altered
}

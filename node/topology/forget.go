package topology

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// Forget removes the member called name from the ring. It is down for good, or on its way
// out, and nobody waits for it any more.
//
// Without force, the members that are up must be a majority and have every acknowledged write.
// With force, all members that are down are removed. If that condition does not hold, the writes
// that only they have are lost, and the others begin a new generation of the cluster.
//
// The error is ErrNoRing, ErrNoMember, ErrMemberUp, ErrTooFew without force, ErrBusy if other
// changes keep coming first, kv.ErrFull if the change does not fit, or that of ctx. A new generation
// begins regardless of space, because nothing else ends the outage.
func (k *Keeper) Forget(ctx context.Context, name string, force bool) error {
	s := k.State()
	if s == nil {
		return ErrNoRing
	}
	maker := k.maker()
	if maker == "" && force && s.holds() { // this node is on its way out, and now all that there is
		return k.force(ctx, name)
	}
	return k.request(ctx, maker, changeQuestion{Forget: name, Force: force})
}

// forget is Forget at a member. An heir joins in the same change, see changeQuestion.
func (k *Keeper) forget(ctx context.Context, name string, heir uint64, force bool) error {
	known := false
	err := k.proposeIfFits(ctx, func(s *State) (ring.Record, error) {
		c, err := k.removal(s, name, heir != 0, force)
		if errors.Is(err, ErrNoMember) && known {
			return ring.Record{}, errNothing // Another member has removed it.
		}
		if err != nil {
			return ring.Record{}, err
		}
		known = true
		c.join, err = k.heir(ctx, s, heir)
		if err != nil {
			return ring.Record{}, err
		}
		return next(s.Live, c)
	})
	if force && errors.Is(err, ErrTooFew) {
		err = k.forceByFirst(ctx, name)
	}
	if err != nil {
		return fmt.Errorf("forget %s: %w", name, err)
	}
	return nil
}

// removal returns the change that removes a member that is down, or with force all such members.
func (k *Keeper) removal(s *State, name string, replaced, force bool) (change, error) {
	m, ok := find(s, name)
	view := k.pool.View()
	switch {
	case !ok:
		return change{}, ErrNoMember
	case k.isUp(view, m), s.isRegrouping(view, m):
		return change{}, fmt.Errorf("run thunderdb leave on it, or stop it and wait a few seconds: %w", ErrMemberUp)
	case replaced: // A replacement starts copying at once, even if it needs another member to finish.
	case !k.newSurvey(s, view).removable(m.Storage):
		return change{}, fmt.Errorf("%w: acknowledged writes could be lost without %s", ErrTooFew, k.missing(s, view))
	}
	c := change{forget: []uint64{m.Storage}}
	for other := range s.members() {
		if force && !k.isUp(view, other) {
			c.forget = append(c.forget, other.Storage)
		}
	}
	return c, nil
}

// missing names the members of live versions that are down or forgotten.
func (k *Keeper) missing(s *State, view *membership.View) string {
	var out []string
	for m := range s.members() {
		if !k.isUp(view, m) || s.Forgotten(m.Storage) {
			out = append(out, m.Name)
		}
	}
	return names(out)
}

// find returns the member called name of the newest live version that has one, if it is not
// forgotten.
func find(s *State, name string) (ring.Member, bool) {
	for i := len(s.Live) - 1; i >= 0; i-- {
		r := s.Live[i]
		if at := r.Index(name); at >= 0 && !s.Forgotten(r.Members()[at].Storage) {
			return r.Members()[at], true
		}
	}
	return ring.Member{}, false
}

// BeforeShrinking sets a check that runs before a member is removed automatically with no node to
// take its place. An error postpones that by another [Config.ForgetAfter]. It is called before Run.
func (k *Keeper) BeforeShrinking(check func(context.Context) error) { k.mayShrink = check }

// postpones reports whether the check of BeforeShrinking rejects a change, and then restarts the
// timers. It does not apply during a rebalance, which may be waiting for the removal.
func (d *driver) postpones(ctx context.Context, s *State, record *ring.Record) bool {
	onlyRemoves := len(record.Members) < len(s.Ring.Members()) && len(s.newStores(record)) == 0
	if d.mayShrink == nil || !s.Settled() || !onlyRemoves {
		return false
	}
	err := d.mayShrink(ctx)
	if err != nil {
		d.logger.Warn("a member is still down but is not removed; start it or a replacement with the same kind of --store", "reason", err)
		d.counted = time.Now()
	}
	return err != nil
}

// Absence is a member that is down.
type Absence struct {
	Since time.Time // when this node first saw it down
	// Forgotten is when it is forgotten by itself; zero if it is not.
	Forgotten time.Time

	said bool // that it is not forgotten was logged
	// replaced says that it is forgotten because a new node takes its place. Otherwise it would
	// be at late, or not at all if that is zero.
	replaced bool
	late     time.Time
}

// Absent returns the members that are down, by storage identity, while this node is a member
// and may propose changes. The caller must not change the map.
func (k *Keeper) Absent() map[uint64]Absence {
	if absent := k.absent.Load(); absent != nil {
		return *absent
	}
	return nil
}

// watchDown notes since when members are down, and when they are to be forgotten.
func (d *driver) watchDown(s *State, v *survey) {
	now := time.Now()
	// The timers restart after an outage, because its members tend to return one shortly after another.
	if d.counted.IsZero() || !v.intact() && !v.routine() {
		d.counted = now
	}
	before, absent := d.Absent(), map[uint64]Absence{}
	for _, m := range v.down {
		a, known := before[m.Storage]
		if !known {
			a.Since = now
		}
		a.Forgotten, a.replaced = time.Time{}, false
		// Others can take over its copies if as many are up as each partition needs. A member
		// on its way out has been replaced already.
		if spared := s.Ring.IndexOf(m.Storage) < 0 || v.up >= s.Ring.Copies(); d.cfg.ForgetAfter > 0 && spared && v.removable(m.Storage) {
			a.Forgotten = latest(a.Since, d.counted).Add(d.cfg.ForgetAfter)
		} else if d.cfg.ForgetAfter > 0 && !a.said && now.Sub(a.Since) >= d.cfg.ForgetAfter {
			d.logger.Warn("a member is still down but is not removed, because too few nodes are up to take over its replicas; start it or a replacement with the same kind of --store",
				"member", m.Name, "down_for", now.Sub(a.Since).Round(time.Second))
			a.said = true
		}
		absent[m.Storage] = a
	}
	d.line(s, v, absent)
	d.absent.Store(&absent)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

package topology

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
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

// find returns the member called name of the newest live version that has one, if it is not
// forgotten.
func find(s *State, name string) (ring.Member, bool) {
	return ringrules.FindMember(s.Live, s.Forgotten, name)
}

// postpones reports whether the check of BeforeShrinking rejects a change, and then restarts the
// timers. It does not apply during a rebalance, which may be waiting for the removal.
func (d *driver) postpones(ctx context.Context, s *State, record *ring.Record) bool {
	onlyRemoves := len(record.Members) < len(s.Ring.Members()) && len(ringrules.NewStores(s.Ring, record)) == 0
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
	if d.counted.IsZero() || !v.Intact() && !v.Routine() {
		d.counted = now
	}
	before, absent := d.Absent(), map[uint64]Absence{}
	for _, m := range v.Down {
		a, known := before[m.Storage]
		if !known {
			a.Since = now
		}
		a.Forgotten, a.replaced = time.Time{}, false
		// Others can take over its copies if as many are up as each partition needs. A member
		// on its way out has been replaced already.
		if spared := s.Ring.IndexOf(m.Storage) < 0 || v.Up >= s.Ring.Copies(); d.cfg.ForgetAfter > 0 && spared && v.Removable(m.Storage) {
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

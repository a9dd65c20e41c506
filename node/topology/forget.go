package topology

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Forget removes the named member from the ring without draining it. Use it for a member that is permanently
// down, including one that had begun to leave. Rebalances then stop waiting for that member.
//
// Without force, the members that are up must be a majority and have every acknowledged write. With force, all
// members that are down are removed even if that is not the case. Any writes that only the removed members have
// are then lost, and the survivors begin a new generation of the cluster.
//
// The error is ErrNoRing, ErrNoMember, ErrMemberUp, ErrTooFew (only without force), ErrBusy if concurrent
// changes keep winning, kv.ErrFull if the remaining members lack space, or the error of ctx. A new generation
// begins regardless of space, because nothing else would end the outage.
func (k *Keeper) Forget(ctx context.Context, name string, force bool, opts ChangeOptions) error {
	s := k.State()
	if s == nil {
		return ErrNoRing
	}
	member := k.chooseProposer()
	if member == "" && force && s.holds() { // This node was leaving, but is now the only survivor.
		return k.force(ctx, name)
	}
	return k.request(ctx, member, changeQuestion{Forget: name, Force: force}, opts)
}

// find looks up a member by name in the live versions, newest first. It does not return forgotten members.
func find(s *State, name string) (ring.Member, bool) {
	return ringrules.FindMember(s.Live, s.Forgotten, name)
}

// postpones reports whether the BeforeShrinking check rejects an automatic removal. If so, it restarts the
// removal timers. The check is skipped during a rebalance, which may be waiting for the removal.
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

// Absence describes a member that is down.
type Absence struct {
	Since time.Time // when this node first saw it down
	// Forgotten is when the member will be removed automatically, or zero if no removal is scheduled.
	Forgotten time.Time

	warned bool // whether the warning that it cannot be removed has been logged
	// replaced is true if Forgotten is the time at which a new node replaces the member. late is then the time
	// at which it would be removed without a replacement, or zero for never.
	replaced bool
	late     time.Time
}

// Absent returns the members that are down, keyed by storage ID. The result is empty unless this
// node is a member that may propose changes. The caller must not modify the map.
func (k *Keeper) Absent() map[uint64]Absence {
	if absent := k.absent.Load(); absent != nil {
		return *absent
	}
	return nil
}

// watchDown records how long each member has been down, and schedules its automatic removal.
func (d *driver) watchDown(s *State, v *survey) {
	now := time.Now()
	// The timers restart after an outage, because its members tend to return one shortly after another.
	if d.counted.IsZero() || (!v.Intact() && !v.Routine()) {
		d.counted = now
	}
	before := d.Absent()
	absent := map[uint64]Absence{}
	for _, m := range v.Down {
		a, known := before[m.Storage]
		if !known {
			a.Since = now
		}
		a.Forgotten = time.Time{}
		a.replaced = false
		// The member can be spared if at least as many members are up as the replication factor, or if it is
		// already leaving, in which case its partitions have been reassigned.
		spared := s.Ring.IndexOf(m.Storage) < 0 || v.Up >= s.Ring.Copies()
		if d.cfg.ForgetAfter > 0 && spared && v.Removable(m.Storage) {
			a.Forgotten = latest(a.Since, d.counted).Add(d.cfg.ForgetAfter)
		} else if d.cfg.ForgetAfter > 0 && !a.warned && now.Sub(a.Since) >= d.cfg.ForgetAfter {
			d.logger.Warn("a member is still down but is not removed, because too few nodes are up to take over its replicas; start it or a replacement with the same kind of --store",
				"member", m.Name, "down_for", now.Sub(a.Since).Round(time.Second))
			a.warned = true
		}
		absent[m.Storage] = a
	}
	d.updateQueue(s, v, absent)
	d.absent.Store(&absent)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

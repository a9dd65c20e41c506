package topology

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// update is the only way in which what this node knows of the ring changes. It changes a
// copy, draws all conclusions from it, empties partitions that come to this node, saves the
// copy, and then publishes it to requests, gossip and other nodes. After an error nothing has
// changed.
//
// Partitions are emptied before the version that brings them is known here, because after
// that others may write to them. That may have to wait for requests, and those may wait for
// another update. So k.changing is not held meanwhile, and change is called again afterwards:
// what is known may have changed, and more partitions may come. k.deletion is held from
// before the first partition is emptied until the new version is published. Every update that
// brings partitions needs it, so what was emptied stays empty.
func (k *Keeper) update(ctx context.Context, change func(*hardState) error) error {
	gained, err := k.try(ctx, change, nil)
	if err != nil || len(gained) == 0 {
		return err
	}
	if err := k.deletion.preempt(ctx); err != nil {
		return fmt.Errorf("wait for partition cleanup: %w", err)
	}
	defer k.deletion.release()
	var emptied []int
	for {
		gained, err = k.try(ctx, change, emptied)
		if err != nil || len(gained) == 0 {
			return err
		}
		if err := k.empty(ctx, gained); err != nil {
			return err
		}
		emptied = append(emptied, gained...)
		slices.Sort(emptied)
	}
}

// try is update, unless that brings partitions that are not among the emptied ones. Then it
// returns them, and nothing has changed.
func (k *Keeper) try(ctx context.Context, change func(*hardState) error, emptied []int) (gained []int, err error) {
	if err := k.changing.Acquire(ctx, 1); err != nil {
		return nil, fmt.Errorf("update the ring state: %w", err)
	}
	defer k.changing.Release(1)
	old := k.hardState()
	next, err := k.changed(old, change)
	if err != nil || next.equal(old) || next.hi() == 0 {
		return nil, err
	}
	var before []*ring.Ring
	if s := k.State(); s != nil {
		before = s.rings
	}
	if next.sameButOthers(old) {
		k.publish(next, before)
		return nil, nil
	}
	rings, err := build(next.Records, before, k.newRing)
	if err != nil {
		return nil, err
	}
	live := next.live(rings)
	gained, lost := moved(k.cfg.Storage, old.live(before), live)
	gained = without(k.toEmpty(next, live, gained), emptied)
	if founds := old.hi() == 0 && next.hi() == 1 && len(next.newest().Members) == 1; len(gained) > 0 && !founds {
		return gained, nil
	}
	next.Clean = cleanAfter(next, live, lost)
	if err := k.excludeOlderBuilds(ctx, next.Records); err != nil {
		return nil, err
	}
	if err := k.save(ctx, next); err != nil {
		return nil, err
	}
	k.publish(next, rings)
	return nil, nil
}

// changed returns a changed copy of a hard state.
func (k *Keeper) changed(old *hardState, change func(*hardState) error) (*hardState, error) {
	next := old.clone()
	if err := change(next); err != nil {
		if errors.Is(err, ErrSetBack) {
			err = fmt.Errorf("%w: the node must rejoin under a new storage identity, or with an empty store", err)
			select {
			case k.fatal <- err:
			default: // Run ends already
			}
		}
		return nil, err
	}
	if err := next.checkPartitions(k.cfg.Partitions); err != nil {
		return nil, err
	}
	next.advance()
	return next, nil
}

// empty empties partitions that this node holds under no live version. The caller has
// k.deletion.
func (k *Keeper) empty(ctx context.Context, partitions []int) error {
	// Requests may still use them under a version that was dropped or cancelled.
	h := k.hardState()
	hasEnded := func(r *ring.Ring) bool { return r.Version() < h.lo() || h.isCancelled(r.Version()) }
	err := k.drain(ctx, func(s *State) bool { return slices.ContainsFunc(s.Live, hasEnded) })
	if err == nil {
		err = k.data.Empty(ctx, partitions)
	}
	if err != nil {
		return fmt.Errorf("empty %d partitions: %w", len(partitions), err)
	}
	return nil
}

// cleanAfter returns the partitions that are still to be deleted here, given those that this
// node has just lost. A node that is out of the ring deletes nothing.
func cleanAfter(h *hardState, rings []*ring.Ring, lost []int) []int {
	if rings[len(rings)-1].IndexOf(h.Storage) < 0 {
		return nil
	}
	all := slices.Concat(h.Clean, lost)
	slices.Sort(all)
	return without(slices.Compact(all), holdings(h.Storage, rings))
}

// build makes rings of records. It takes those that are known already from known.
func build(records []ring.Record, known []*ring.Ring, newRing func(ring.Record) (*ring.Ring, error)) ([]*ring.Ring, error) {
	rings := make([]*ring.Ring, len(records))
	for i := range records {
		at := slices.IndexFunc(known, func(r *ring.Ring) bool { return r.Version() == records[i].Version })
		if at >= 0 {
			rings[i] = known[at] // versions never change
			continue
		}
		r, err := newRing(records[i])
		if err != nil {
			return nil, fmt.Errorf("ring version %d: %w", records[i].Version, err)
		}
		rings[i] = r
	}
	return rings, nil
}

// publish makes a hard state the current state. The caller has k.changing.
func (k *Keeper) publish(h *hardState, rings []*ring.Ring) {
	if invariant.Enabled {
		checkTransition(k.hardState(), h)
	}
	next := newState(k.cfg.Name, h, rings, k.Behind)
	next.Overtaken = k.successor(next)
	next.Confirmed = k.confirmed && next.Overtaken == ""
	k.filled = k.filled || next.Settled() && next.Self >= 0
	next.Filled = k.filled
	old := k.State()
	if old != nil && old.Ring == next.Ring {
		next.digest = old.digest
		next.reminder = old.reminder
	} else {
		next.digest = digest(h.newest())
		next.reminder = newReminder(h)
	}
	if old != nil {
		next.forcedAt = old.forcedAt
		if old.Cluster() != next.Cluster() {
			next.forcedAt = time.Now()
		}
	}
	if old != nil && old.Self >= 0 && next.isDismissed() {
		k.leaving.Store(true) // The node exits, or it would join again at once.
	}
	k.logChange(k.replace(next), next)
	k.announce()
	if old == nil || old.Confirmed != next.Confirmed || !old.hardState.sameVersions(h) {
		k.keepMembers(next)
	}
	k.Behind() // there may be more to do
}

// AwaitRequests returns once every request that has acquired a state before the call has released it.
func (k *Keeper) AwaitRequests(ctx context.Context) error {
	if err := k.changing.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("wait for the ring state: %w", err)
	}
	earlier := k.inUse()
	if s := k.State(); s != nil {
		k.publish(s.hardState, s.rings) // Later requests acquire this copy.
	}
	k.changing.Release(1)
	return k.drain(ctx, func(s *State) bool { return slices.Contains(earlier, s) })
}

// logChange logs what has become of the ring.
func (k *Keeper) logChange(old, next *State) {
	if next.Overtaken != "" && (old == nil || old.Overtaken != next.Overtaken) {
		k.logger.Error("this node was force-removed and has stopped serving; "+
			"keep a copy of its store, which may hold lost writes, and restart it with an empty one to rejoin", "cluster", next.Cluster(), "successor", next.Overtaken)
	}
	if old != nil && old.Version() == next.Version() {
		if !old.Settled() && next.Settled() {
			k.logger.Info("ring settled", "version", next.Version())
		}
		return
	}
	held := 0
	if next.Self >= 0 {
		held = next.Ring.Held(next.Self)
	}
	k.logger.Info("ring adopted", "version", next.Version(), "cluster", next.Cluster(),
		"members", len(next.Ring.Members()), "partitions", held)
	if old == nil {
		return
	}
	if next.hardState.isCancelled(old.Version()) {
		effects := undoneBy(old.hardState.newest(), next.hardState.newest()).effects()
		k.logger.Warn("the rebalance was cancelled", "version", old.Version(), "effects", strings.Join(effects, " "))
	}
	for _, m := range old.Ring.Members() {
		if next.Forgotten(m.Storage) && next.Ring.Index(m.Name) < 0 {
			k.logger.Warn("a member was removed; its replicas are being rebuilt on other nodes", "member", m.Name, "members_left", len(next.Ring.Members()))
		}
	}
}

// moved returns the partitions that a storage identity gains and loses between two sets of
// rings.
func moved(self uint64, from, to []*ring.Ring) (gained, lost []int) {
	before, after := holdings(self, from), holdings(self, to)
	return without(after, before), without(before, after)
}

// holdings returns the partitions that a storage identity holds under any of the rings, in
// order.
func holdings(self uint64, rings []*ring.Ring) []int {
	var out []int
	for _, r := range rings {
		at := r.IndexOf(self)
		for p := range r.Partitions() {
			if at >= 0 && r.Holds(p, at) {
				out = append(out, p)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// without returns all but some. The latter are in order.
func without(all, some []int) []int {
	return slices.DeleteFunc(slices.Clone(all), func(p int) bool {
		_, found := slices.BinarySearch(some, p)
		return found
	})
}

const (
	// savedName is what a hard state is saved under in the node's store.
	savedName = "ring"
	// saveTimeout bounds one attempt to save it.
	saveTimeout = 5 * time.Second
	savedFormat = 1
)

// savedHead is the part of a saved hard state that every build can read.
type savedHead struct {
	Format int `json:"format"`
}

// Load reads what an earlier process over the same store knew of the ring, and tells the
// pool. It is called before Run, if at all. It ignores what was saved under another identity
// of the store. The error says that the store cannot be read, holds something else, or
// belongs to a cluster with another number of partitions.
func (k *Keeper) Load(ctx context.Context) error {
	if k.meta == nil {
		return nil
	}
	data, err := k.meta.LoadMeta(ctx, savedName)
	if errors.Is(err, kv.ErrNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("load the ring: %w", err)
	}
	var head savedHead
	if json.Unmarshal(data, &head) == nil {
		if err := feature.CheckFormat(head.Format, savedFormat); err != nil {
			return fmt.Errorf("load the ring: %w", err)
		}
	}
	saved := new(hardState)
	err = json.Unmarshal(data, saved)
	if err == nil && saved.Storage != 0 && saved.Storage != k.cfg.Storage {
		return nil
	}
	var rings []*ring.Ring
	if err == nil {
		err = saved.checkSaved()
	}
	if err == nil {
		rings, err = build(saved.Records, nil, k.newRing)
	}
	if err != nil {
		return fmt.Errorf("load the ring: %w: %w", kv.ErrCorrupt, err)
	}
	if err := saved.checkPartitions(k.cfg.Partitions); err != nil {
		return fmt.Errorf("load the ring: %w", err)
	}
	k.filled = ringrules.HasMember(saved.record(saved.Read), k.cfg.Storage)
	k.publish(saved, rings)
	return nil
}

// SavedCluster returns the ID of the cluster whose ring is saved in a store under any identity, or "".
func SavedCluster(ctx context.Context, meta kv.Metadata) string {
	saved := new(hardState)
	if _, err := kv.LoadJSON(ctx, meta, savedName, "the ring", saved); err != nil || len(saved.Records) == 0 {
		return ""
	}
	return saved.newest().Cluster
}

// checkSaved returns an error unless a hard state can have been saved.
func (h *hardState) checkSaved() error {
	switch {
	case h.Storage == 0:
		return errors.New("saved ring state has no storage ID")
	case len(h.Records) == 0:
		return errors.New("saved ring state has no versions")
	case h.Read < h.lo() || h.Read > h.hi():
		return fmt.Errorf("reads use version %d of %d to %d", h.Read, h.lo(), h.hi())
	}
	return check(h.Records)
}

func (h *hardState) encode() ([]byte, error) {
	return json.Marshal(struct {
		savedHead
		*hardState
	}{savedHead{savedFormat}, h})
}

// save keeps a hard state in the node's store, so that a later process keeps its promises.
func (k *Keeper) save(ctx context.Context, h *hardState) error {
	if k.meta == nil {
		return nil
	}
	data, err := h.encode()
	if err != nil {
		return fmt.Errorf("save the ring: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	if err := k.meta.SaveMeta(ctx, savedName, data); err != nil {
		return fmt.Errorf("save the ring: %w", err)
	}
	return nil
}

// announce tells the pool which ring this node knows.
func (k *Keeper) announce() {
	s := k.State()
	err := k.pool.Update(func(f *membership.NodeMeta) {
		f.Storage = k.cfg.Storage
		if s == nil {
			return
		}
		f.Cluster = s.Cluster()
		if !s.Bound() {
			f.Cluster = membership.Newcomer(f.Cluster)
		}
		if f.Ring == 0 || s.gossipsVersion() {
			f.Ring = s.Version()
		}
		f.Founding, f.Member = false, s.Self >= 0 && s.Confirmed
	})
	k.complain("cannot announce the ring version", err)
}

// gossipsVersion reports whether this node gossips each new ring version. Every announcement reaches
// all nodes, so in a large cluster only about three members do. They are spread over the names,
// which often follow the zones.
func (s *State) gossipsVersion() bool {
	n := len(s.Ring.Members())
	return n <= smallCluster || s.Self < 0 || s.Self%(n/asked) == 0
}

// keepMembers tells the pool who the members are, once a majority has confirmed the ring.
func (k *Keeper) keepMembers(s *State) {
	if !s.Confirmed {
		return
	}
	var names []string
	for m := range s.members() {
		names = append(names, m.Name)
	}
	k.pool.Keep(names)
}

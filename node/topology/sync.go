package topology

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// keepSyncing synchronizes each version when it is due, until ctx ends.
func (k *Keeper) keepSyncing(ctx context.Context) {
	needed := func(s *State) bool { return s.hardState.toSync() > 0 }
	spec := task.Spec{Name: "copying partitions", Impact: task.HasOwnRule} // See Hindrance.
	k.retry(ctx, spec, "cannot copy partitions for the rebalance yet", needed, func(ctx context.Context, s *State) error {
		downBefore := k.downMembers(s)
		result := syncResult{version: s.Version(), err: k.sync(ctx, s)}
		if isOutage(result.err) {
			result.down = slices.Concat(downBefore, k.downMembers(s))
		}
		k.syncing.Store(&result)
		return result.err
	})
}

// syncResult holds the outcome of a synchronization attempt, and the newest ring version at its start.
type syncResult struct {
	version uint64
	err     error
	down    []ring.Member // These members were down, which may have caused err.
}

// isOutage reports whether an attempt has failed because of an unavailable member, and not also for lack of space.
func isOutage(err error) bool {
	return errors.Is(err, peer.ErrUnavailable) && !errors.Is(err, kv.ErrFull) && !errors.Is(err, sizing.ErrKeptForClients)
}

// downMembers returns the members of the live rings that are down, possibly more than once.
func (k *Keeper) downMembers(s *State) (members []ring.Member) {
	for _, r := range s.Live {
		members = append(members, r.Members()...)
	}
	return slices.DeleteFunc(members, k.isUp)
}

func (k *Keeper) isUp(m ring.Member) bool {
	return planner.Nodes{Storage: k.cfg.Storage, View: k.pool.View()}.IsUp(m)
}

// Hindrance returns the error that prevents this node from copying its partitions in a rebalance, or nil. The
// error is cleared by a new ring version or the return of a member, because the next attempt may take a long
// time to succeed.
func (k *Keeper) Hindrance() error {
	if last := k.syncing.Load(); last != nil && last.version == k.hardState().hi() && !slices.ContainsFunc(last.down, k.isUp) {
		return last.err
	}
	return nil
}

// sync copies the data that this node needs for the next version, and then advances its Sync counter. It
// aborts, to be retried, if a newer version arrives, because a source may have been forgotten. It also aborts
// if reads switch versions, because the former replicas may then delete their data.
func (k *Keeper) sync(ctx context.Context, s *State) error {
	v := s.hardState.toSync()
	if err := k.discardCancelled(ctx); err != nil {
		return err
	}
	live := s.hardState.live(s.rings[s.hardState.base()-s.Oldest() : v-s.Oldest()+1])
	isUp := k.nodes(s, k.pool.View()).IsUp
	tasks := plan(k.cfg.Storage, live, s.hardState.newest(), isUp, k.damaged)
	r := live[len(live)-1]
	if at := r.IndexOf(k.cfg.Storage); at >= 0 && r.Held(at) > 0 && len(live) > 1 {
		// This node is a source itself, so it needs the fence even if there are no tasks.
		if err := k.Fence(ctx, v); err != nil {
			return err
		}
		comparing, stop := context.WithCancel(ctx)
		var watching sync.WaitGroup
		watching.Go(func() {
			_, _ = k.Wait(comparing, func(now *State) bool { return now.Version() != s.Version() || now.hardState.Read != s.hardState.Read })
			stop()
		})
		err := k.data.Compare(comparing, v, tasks)
		stop()
		watching.Wait()
		if err != nil {
			return err
		}
	}
	return k.update(ctx, func(h *hardState) error {
		if h.maySync(v) && h.Read == s.hardState.Read {
			h.raise(Progress{Sync: v})
		}
		return nil
	})
}

// keepCleaning deletes partitions that this node does not hold anymore, until ctx ends.
func (k *Keeper) keepCleaning(ctx context.Context) {
	k.retry(ctx, task.Spec{Name: "cleanup after the rebalance"}, "cannot clean up after the rebalance yet", (*State).toClean, k.clean)
}

// CleanAgain schedules another cleanup of partitions, except for those that this node holds by now.
func (k *Keeper) CleanAgain(ctx context.Context, partitions []int) error {
	return k.update(ctx, func(h *hardState) error {
		h.Clean = cleanAfter(h, k.State().Live, partitions)
		return nil
	})
}

// toClean reports whether this node has partitions to delete or entries to merge, and may do so now.
func (s *State) toClean() bool {
	serves := s.Confirmed && s.Self >= 0 && !s.Backfilling()
	return s.Settled() && serves && (len(s.hardState.Clean) > 0 || s.Merging())
}

// clean deletes the partitions that this node no longer holds. It rereads the state after acquiring the
// deletion lock.
func (k *Keeper) clean(ctx context.Context, _ *State) error {
	preempted, end, err := k.deletion.background(ctx)
	if err != nil {
		return err
	}
	defer end()
	s := k.State()
	if !s.toClean() {
		return nil
	}
	// Wait for the reads that were admitted while this node was still a replica.
	if err := k.drain(preempted, func(old *State) bool { return old.Oldest() < s.Oldest() }); err != nil {
		return err
	}
	partitions := s.hardState.Clean // None of them can move back here while the deletion lock is held.
	if err := k.data.Clean(preempted, s, partitions); err != nil {
		return err
	}
	return k.update(ctx, func(h *hardState) error { // This update gains no partitions, so it does not take the deletion lock.
		h.Clean = without(h.Clean, partitions)
		h.Merge = false
		return nil
	})
}

// plan returns the tasks with which the node self synchronizes the last version in live. The first version in
// live must be hardState.base. Sources that are up come first. Forgotten members come last, and are used only
// if they are up; they keep their entries until the rebalance finishes. damaged may be nil.
func plan(self uint64, live []*ring.Ring, newest *ring.Record, up func(ring.Member) bool, damaged func(partition int) bool) []Task {
	to := live[len(live)-1]
	gone := ringrules.Forgotten(newest)
	at := to.IndexOf(self)
	if at < 0 {
		return nil
	}
	var tasks []Task
	for p := range to.Partitions() {
		if !to.Holds(p, at) || unmoved(p, live, newest) {
			continue
		}
		task := Task{Partition: p, Optional: optional(self, p, live, newest)}
		for _, from := range live[:len(live)-1] {
			g := group(self, p, from, gone, up)
			if g.Need == 0 && damaged != nil && damaged(p) {
				// This node is no source, so its task fails until the partition is repaired. The old
				// ring stays live meanwhile, and so does the replica that the repair needs.
				g.Need = min(1, len(g.Members))
			}
			if from.Cluster() != newest.Cluster {
				// Members were force-removed after this version, so the survivors must suffice. That holds even
				// if the target version was decided before the removal.
				g.Need = min(g.Need, len(g.Members))
				if lostQuorum(p, live, gone) { // Any one survivor may have the last copy of a write.
					g.Need = max(g.Need, len(g.Members)-countGone(g.Members, gone))
				}
			}
			if g.Need > 0 {
				task.Groups = append(task.Groups, g)
			}
		}
		if len(task.Groups) > 0 {
			tasks = append(tasks, task)
		}
	}
	return tasks
}

// lostQuorum reports whether the members that are gone have left a partition without a read quorum in some version.
func lostQuorum(p int, live []*ring.Ring, gone func(storage uint64) bool) bool {
	return slices.ContainsFunc(live, func(r *ring.Ring) bool {
		var replicas []ring.Member
		for _, at := range r.Replicas(p) {
			replicas = append(replicas, r.Members()[at])
		}
		return len(replicas)-countGone(replicas, gone) < ringrules.ReadQuorum(len(replicas))
	})
}

func countGone(members []ring.Member, gone func(storage uint64) bool) (count int) {
	for _, m := range members {
		if gone(m.Storage) {
			count++
		}
	}
	return count
}

// unmoved reports whether a partition has the same replicas in every live ring. Its quorums are
// then the same, so it needs no sync. The order counts, because a new owner trusts its own copy.
// After a forced removal, all partitions sync.
func unmoved(p int, live []*ring.Ring, newest *ring.Record) bool {
	return !slices.ContainsFunc(live, func(r *ring.Ring) bool {
		return r.Cluster() != newest.Cluster || !r.SameReplicas(live[0], p)
	})
}

// optional reports whether a node may skip the sync of a partition: it is a replica in every live
// ring, and the number of replicas does not shrink. Only a minority of an old ring lacks any
// acknowledged write, and new replicas always sync, so only a minority of the new ring lacks it.
// A forced removal voids the premise.
func optional(self uint64, p int, live []*ring.Ring, newest *ring.Record) bool {
	replicas := len(live[len(live)-1].Replicas(p))
	for _, r := range live {
		at := r.IndexOf(self)
		if at < 0 || !r.Holds(p, at) || len(r.Replicas(p)) > replicas || r.Cluster() != newest.Cluster {
			return false
		}
	}
	return true
}

// group returns the sources for partition p in one ring version, and how many of them are needed for a read
// quorum. This node is not listed, but counts toward the quorum if it is a replica.
func group(self uint64, p int, from *ring.Ring, gone func(uint64) bool, up func(ring.Member) bool) Group {
	replicas := from.Replicas(p)
	g := Group{Version: from.Version(), Need: ringrules.ReadQuorum(len(replicas))}
	for _, i := range replicas {
		switch m := from.Members()[i]; {
		case m.Storage == self:
			g.Need--
		case !gone(m.Storage) || up(m):
			g.Members = append(g.Members, m)
		}
	}
	rank := func(m ring.Member) int {
		switch {
		case gone(m.Storage):
			return 2
		case !up(m):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(g.Members, func(a, b ring.Member) int { return cmp.Compare(rank(a), rank(b)) })
	return g
}

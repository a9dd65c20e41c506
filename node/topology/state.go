package topology

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// State is what a node knows of the ring at one moment. It never changes, except for the
// count of its users. A node that is no member yet has one, too.
type State struct {
	Ring *ring.Ring // the newest live version
	// Read is the version that reads use. If members were given up by force since, it is as
	// [ring.Left] returns it: the replicas that are left answer for the others, and a
	// partition without any begins anew.
	Read *ring.Ring
	Live []*ring.Ring // all live versions, oldest first, without cancelled ones; the last is Ring
	// Self is this node's index in Ring's members, -1 if it is none of them. It may be a
	// member of older live versions all the same.
	Self int
	// Fence is the highest version for which partitions were compared here, or are about to be.
	// Requests of nodes that do not know it are refused.
	Fence uint64
	// Progress is the progress of this node and of the members of all live versions, by
	// storage identity. It must not be changed.
	Progress map[uint64]Progress
	// Confirmed says that a majority of the newest version's members has said, since this
	// process began, that it knows no newer one, and that this node is not Overtaken. Only
	// then does a node serve requests.
	Confirmed bool
	// Filled says that this node holds what it is a replica of. Either a ring that it is in
	// has settled since this process began, or it was in the ring that was read before.
	Filled bool
	// Overtaken is the identity of a later generation of the cluster that was met, "" if none
	// was. Its members have gone on by force without this node.
	Overtaken string
	// Deprecated: Use Fence, which has the same value.
	Seal uint64
	// Deprecated: Use Progress, which has the same value.
	Numbers map[uint64]Progress

	hardState *hardState
	rings     []*ring.Ring // one for each of hardState.Records
	reminder  reminder
	forcedAt  time.Time            // when this process saw the generation begin, or zero
	digest    string               // of the newest record
	awaited   func() []ring.Member // hardState.awaited, computed once
	gone      func(storage uint64) bool
	drained   func()        // called when users reaches zero
	replaced  chan struct{} // closed when a newer state takes over
	users     atomic.Int64  // requests admitted, and one more while it is current
	idle      chan struct{} // closed when users reaches zero
}

// newState returns the state of a node called name. The rings are made of the hard state's
// records, of which there is at least one.
func newState(name string, h *hardState, rings []*ring.Ring, drained func()) *State {
	s := &State{
		Ring:      rings[len(rings)-1],
		Read:      rings[h.Read-h.lo()],
		Live:      h.live(rings),
		Self:      -1,
		Fence:     h.Fence,
		Progress:  h.Progress,
		Seal:      h.Fence,
		Numbers:   h.Progress,
		hardState: h,
		rings:     rings,
		awaited:   sync.OnceValue(h.awaited),
		gone:      ringrules.Forgotten(h.newest()),
		drained:   drained,
		replaced:  make(chan struct{}),
		idle:      make(chan struct{}),
	}
	s.users.Store(1)
	if s.GaveUp(s.Read) {
		s.Read = ring.Left(s.Read, s.Live, s.gone)
	}
	if at := s.Ring.IndexOf(h.Storage); at >= 0 && s.Ring.Members()[at].Name == name {
		s.Self = at
	}
	return s
}

// Member returns the member of a live ring version with a storage identity, or nil.
func (s *State) Member(storage uint64) *ring.Member {
	for _, live := range s.Live {
		if at := live.IndexOf(storage); at >= 0 {
			return &live.Members()[at]
		}
	}
	return nil
}

// Holds reports whether an identity is a replica of a partition under a live ring version.
func (s *State) Holds(storage uint64, partition int) bool {
	return slices.ContainsFunc(s.Live, func(live *ring.Ring) bool { return isReplica(live, storage, partition) })
}

// Reads reports whether an identity is a replica of a partition under the version that is read,
// and so may coordinate the operations on its keys.
func (s *State) Reads(storage uint64, partition int) bool {
	return isReplica(s.Read, storage, partition)
}

// Coordinates reports whether an identity may count the votes of a partition's replicas: it is one of them under
// the version that is read, or a newer one.
func (s *State) Coordinates(storage uint64, partition int) bool {
	return s.Reads(storage, partition) || slices.ContainsFunc(s.Live, func(live *ring.Ring) bool {
		return live.Version() > s.Read.Version() && isReplica(live, storage, partition)
	})
}

// Established reports whether this node is a replica of a partition under the oldest live version,
// and so is not in the process of gaining it.
func (s *State) Established(partition int) bool {
	return isReplica(s.Live[0], s.hardState.Storage, partition)
}

func isReplica(r *ring.Ring, storage uint64, partition int) bool {
	at := r.IndexOf(storage)
	return at >= 0 && r.Holds(partition, at)
}

// Cluster returns the identity of the cluster.
func (s *State) Cluster() string { return s.Ring.Cluster() }

// Version returns the number of the newest ring version.
func (s *State) Version() uint64 { return s.Ring.Version() }

// Oldest returns the number of the oldest live version.
func (s *State) Oldest() uint64 { return s.Live[0].Version() }

// Settled reports whether one version is live. Then no change is under way.
func (s *State) Settled() bool { return len(s.Live) == 1 }

// members yields the members of all live versions, some of them more than once.
func (s *State) members() iter.Seq[ring.Member] { return s.hardState.members(s.Version()) }

// Own returns how far this node is.
func (s *State) Own() Progress { return s.hardState.own() }

// Forgotten reports whether a storage identity was removed before it has handed over its
// entries.
func (s *State) Forgotten(storage uint64) bool { return s.gone != nil && s.gone(storage) }

// GaveUp reports whether members were given up by force since a version. Its forgotten
// replicas are not needed for a majority any more.
func (s *State) GaveUp(r *ring.Ring) bool { return r.Cluster() != s.Cluster() }

// Bound reports whether this node belongs to the cluster for good. As long as it holds
// nothing, and has not found a majority of the members, it may still go on to a later
// generation.
func (s *State) Bound() bool { return s.Confirmed || s.Overtaken != "" || s.holds() }

// holds reports whether this node is a member of a live version, and so has entries.
func (s *State) holds() bool { return s.Member(s.hardState.Storage) != nil }

// RefusesWrite reports whether this node, as a replica, must refuse a write of a node that
// knows no newer version than known. There are two reasons: partitions were compared here for
// a newer version, so the write could be missed; or all versions that the sender writes under
// were dropped.
func (s *State) RefusesWrite(known uint64) bool {
	return s.Fence > known || s.Oldest() > known
}

// RefusesRead reports the same for a read, which uses one version. It is refused also if this
// node is done with a newer one, because others may write without the replicas of the older
// one.
func (s *State) RefusesRead(known, used uint64) bool {
	return s.Fence > known || s.Oldest() > used || s.Own().Done > used
}

// acquire counts a user in. It returns false if the state has been replaced and has no users
// any more.
func (s *State) acquire() bool {
	for {
		n := s.users.Load()
		if n == 0 {
			return false
		}
		if s.users.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release counts out a user that [Keeper.Acquire] counted in.
func (s *State) Release() {
	if s.users.Add(-1) == 0 {
		close(s.idle)
		s.drained()
	}
}

// busy reports whether it has users. One that has none never has any again.
func (s *State) busy() bool { return s.users.Load() > 0 }

// states holds the current state, and older ones that still have users.
type states struct {
	now   atomic.Pointer[State] // nil while no ring is known
	first chan struct{}         // closed when the first ring is adopted

	mu      sync.Mutex // guards retired, and now against those who look at both
	retired []*State   // older states that may still have users

	// Who changes the state has changing: it saves it first, which may take its time, but
	// waits for neither a request nor another of these.
	changing          *semaphore.Weighted // of 1
	confirmed, filled bool                // see State; of who is changing
}

// State returns what is known of the ring, nil if nothing is.
func (ss *states) State() *State { return ss.now.Load() }

// Acquire returns the current state and counts the caller in as its user, who must call
// Release. It returns nil if no ring is known. A node acknowledges a newer version only when
// older states have no users any more. So coordinate each write between Acquire and Release.
func (ss *states) Acquire() *State {
	for {
		s := ss.now.Load()
		if s == nil || s.acquire() {
			return s
		}
	}
}

// Wait returns the first state for which enough holds, beginning with the current one. The
// error wraps that of ctx, and ErrNoRing if no ring is known.
func (ss *states) Wait(ctx context.Context, enough func(*State) bool) (*State, error) {
	next := ss.first
	for {
		s := ss.now.Load()
		if s != nil {
			if enough(s) {
				return s, nil
			}
			next = s.replaced
		}
		select {
		case <-next:
		case <-ctx.Done():
			if s == nil {
				return nil, fmt.Errorf("%w: %w", ErrNoRing, ctx.Err())
			}
			return nil, fmt.Errorf("wait for a change of ring %d: %w", s.Version(), ctx.Err())
		}
	}
}

// replace makes a state the current one, and returns the one before.
func (ss *states) replace(next *State) (old *State) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.retired = slices.DeleteFunc(ss.retired, func(s *State) bool { return !s.busy() })
	old = ss.now.Swap(next)
	if old == nil {
		close(ss.first)
		return nil
	}
	close(old.replaced)
	ss.retired = append(ss.retired, old)
	old.Release()
	return old
}

// inUse returns the states that may have users.
func (ss *states) inUse() []*State {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return append(slices.Clone(ss.retired), ss.now.Load())
}

// ackable returns the newest version that this node can acknowledge: every request that is
// running was admitted under it or a newer one. It is 0 if no ring is known.
func (ss *states) ackable() uint64 { return ss.lowestInUse((*State).Version) }

// finished returns the oldest version from which a running request reads, or 0 if no ring is known. This node
// reports no later one as done. So a request that it coordinates as a former replica ends while its ring is live,
// and the repair of a damaged partition knows whom to wait for.
func (ss *states) finished() uint64 {
	return ss.lowestInUse(func(s *State) uint64 { return s.Read.Version() })
}

// lowestInUse returns the lowest number of the current state and of the older ones that have users.
func (ss *states) lowestInUse(number func(*State) uint64) uint64 {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	now := ss.now.Load()
	if now == nil {
		return 0
	}
	lowest := number(now)
	for _, s := range ss.retired {
		if s.busy() {
			lowest = min(lowest, number(s))
		}
	}
	return lowest
}

// drain waits until the older states for which which holds have no users any more.
func (ss *states) drain(ctx context.Context, which func(*State) bool) error {
	for {
		ss.mu.Lock()
		at := slices.IndexFunc(ss.retired, func(s *State) bool { return which(s) && s.busy() })
		if at < 0 {
			ss.mu.Unlock()
			return nil
		}
		oldest := ss.retired[at]
		ss.mu.Unlock()
		select {
		case <-oldest.idle:
		case <-ctx.Done():
			return fmt.Errorf("wait for requests under ring %d: %w", oldest.Version(), ctx.Err())
		}
	}
}

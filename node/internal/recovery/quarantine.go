// Package recovery handles stores that have lost data, and saves a store's identity (identity.go).
//
// A store that has lost writes must not count toward a quorum, but may hold the last copy of
// other keys. It is quarantined:
//
//  1. The node takes a new storage identity and keeps the entries. It bootstraps no cluster.
//  2. It asks to be admitted only while healthy members of its own cluster are a majority and
//     have every acknowledged write. The store is emptied after they have admitted it.
//  3. Otherwise it waits for an operator (recover.go), unless the whole cluster was restored (restore.go).
//
// A store that has entries but no ring state is treated the same way.
//
// If only some partitions are damaged, a [Healer] refills them instead.
package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/bulk"
	"github.com/thunderdb/thunderdb/node/internal/maintenance"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/monitor"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/internal/witness"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	quarantineName   = "quarantine" // in the store's metadata
	quarantineFormat = 1
	quarantineCheck  = 250 * time.Millisecond
	// quarantineDelay gives the other members time to notice that their stores have failed too.
	quarantineDelay = 4 * time.Second
)

// quarantineRecord is the durable part of a quarantine.
type quarantineRecord struct {
	Format  int           `json:"format"`
	Storage uint64        `json:"storage,string"`    // the identity that the record applies to
	Cluster string        `json:"cluster,omitempty"` // that the entries came from; "" if unknown
	Former  *formerMember `json:"former,omitempty"`  // nil if the node's last ring state is unknown
	// Holders names the members of the last ring that the node knew without being in it.
	Holders []string `json:"holders,omitempty"`
	// Flushes take effect again only in Cluster. In another cluster they would delete the wrong keys.
	Flushes replica.FlushTimes `json:"flushes,omitzero"`
}

// formerMember is what a node was in the ring when its store failed.
type formerMember struct {
	Storage uint64          `json:"storage,string"`
	Members []string        `json:"members"`
	Ring    json.RawMessage `json:"ring"` // see topology.State.Checkpoint
	// CopyOf is the newest version in Ring if that was read from an old copy of the store, and otherwise 0.
	CopyOf uint64 `json:"copy_of,omitempty"`
	// Replica is empty unless the store is an old copy that has not served.
	Replica replicaState `json:"replica,omitempty"`
}

// These errors are documented in package node.
var (
	ErrLostStore = errors.New("the node's store has lost data")
	ErrResume    = errors.New("resuming from the recovered store")
)

// Manager is a node's part in quarantine and recovery. It is safe for concurrent use after Load.
type Manager struct {
	Self       *member.Self
	Store      kv.Store
	Partitions int
	Stall      *replica.StallDetector
	Replica    *replica.Replica         // not needed for Load
	Upkeep     *maintenance.Maintenance // not needed for Load
	Seeds      *bulk.SeedLog
	Stats      *monitor.Monitor
	Healer     *Healer          // not needed for Load
	Witness    *witness.Witness // not needed for Load; may be nil

	quarantine *quarantine // nil unless the node started on a quarantined store
	// beforeReset is what the first attempt of Handoff has read from an old copy, or nil.
	beforeReset replicaState
	// skipped names the members that an operator has told the backfill to do without, or is nil.
	skipped            atomic.Pointer[[]string]
	backfillLacksSpace atomic.Bool
}

// quarantine is the state of a node that started on a quarantined store.
type quarantine struct {
	quarantineRecord
	empty bool // no entry survived

	mu       sync.Mutex // guards resuming and failure, and changes of salvaging and of the keeper's policy
	resuming bool
	// salvaging is set from the order to merge until the files that were set aside have been read. failure says why
	// that has failed, until the next order has reported it.
	salvaging atomic.Bool
	failure   string
}

// canResume reports whether the node's former identity still has a place in the ring, and its ring state is recent
// enough. s may be nil.
func (q *quarantine) canResume(s *topology.State) bool {
	if q.Former == nil {
		return false
	}
	if s == nil {
		return true
	}
	missedRing := q.Former.CopyOf != 0 && q.Former.CopyOf < s.Oldest()
	return s.Cluster() == q.Cluster && s.Member(q.Former.Storage) != nil && !missedRing && !q.Former.missedProgress(s)
}

// missedProgress reports whether the cluster remembers a step of a rebalance that the member's ring state lacks. A keeper
// that resumed from that state would stop with topology.ErrSetBack.
func (f *formerMember) missedProgress(s *topology.State) bool {
	var checkpoint struct {
		Progress map[uint64]topology.Progress `json:"numbers"`
	}
	if err := json.Unmarshal(f.Ring, &checkpoint); err != nil {
		return true // A keeper could not load it either.
	}
	saved := checkpoint.Progress[f.Storage]
	known := s.Progress[f.Storage]
	return known.Ack > saved.Ack || known.Sync > saved.Sync || known.Done > saved.Done
}

// Quarantined reports whether the node started on a quarantined store.
func (r *Manager) Quarantined() bool { return r.quarantine != nil }

// Load quarantines the store if necessary. The ring state has been loaded.
func (r *Manager) Load(ctx context.Context, meta kv.Metadata) error {
	s := r.Self.Keeper.State()
	hasJoined := s != nil && (s.Own() != topology.Progress{} || s.Member(r.Self.ID) != nil)
	if meta == nil || hasJoined {
		return nil
	}
	q := new(quarantine)
	_, err := kv.LoadJSON(ctx, meta, quarantineName, "the quarantine record", &q.quarantineRecord)
	if err = cmp.Or(feature.CheckFormat(q.Format, quarantineFormat), err); err != nil {
		return err
	}
	if q.Storage != r.Self.ID {
		q.quarantineRecord = quarantineRecord{}
	}
	empty, err := IsEmpty(ctx, r.Store, r.Partitions)
	q.empty = empty && !r.hasSetAside()
	if err != nil || (q.empty && q.Former == nil) {
		return err
	}
	r.quarantine = q
	r.Self.Keeper.SetLeftovers(topology.HoldLeftovers)
	if q.Former == nil {
		return nil
	}
	// This also keeps peers that restarted with empty stores from bootstrapping.
	r.Self.Keeper.AwaitCluster()
	return r.Self.Pool.Update(func(f *membership.NodeMeta) { f.Cluster = membership.Newcomer(q.Cluster) })
}

// IsEmpty reports whether a store has no entries that can be listed.
func IsEmpty(ctx context.Context, store kv.Store, partitions int) (bool, error) {
	scanner, ok := store.(kv.Scanner)
	if !ok {
		return true, nil
	}
	all := make([]int, partitions)
	for p := range all {
		all[p] = p
	}
	occupied, err := kv.Occupied(ctx, scanner, all)
	empty := true
	for i := 0; i < len(occupied) && empty && err == nil; i++ {
		err = scanner.Scan(ctx, occupied[i], nil, func(*kv.Entry) bool {
			empty = false
			return false
		})
	}
	if errors.Is(err, damage.ErrPartition) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check the store for entries: %w", err)
	}
	return empty, nil
}

// Run keeps the keeper's policy up to date until the node is admitted or ctx ends.
// It returns ErrResume when the node is to resume its former identity.
func (r *Manager) Run(ctx context.Context) error {
	var warned time.Time
	var retaining sync.Once
	for r.Self.Keeper.Leftovers() != topology.NoLeftovers {
		if !sleep.For(ctx, quarantineCheck) {
			return nil
		}
		if time.Since(r.Self.Started) < quarantineDelay {
			continue
		}
		r.salvageIfOrdered(ctx)
		r.resumeIfRestored(ctx)
		policy := r.choosePolicy(ctx)
		if policy == topology.DiscardLeftovers {
			retaining.Do(func() { r.retainEntries(ctx) })
		}
		if err := r.setPolicy(policy); err != nil {
			return err
		}
		if r.Self.Keeper.Leftovers() == topology.HoldLeftovers && time.Since(warned) > time.Minute {
			warned = time.Now()
			r.Self.Logger.Error("the store has lost data and no healthy majority can rebuild it; its remaining keys are kept: " +
				"start any members that are down, and otherwise run `thunderdb recover` to continue from them")
		}
	}
	if q := r.quarantine; q != nil && r.Self.Cluster() == q.Cluster {
		if err := r.Replica.TakeFlushes(ctx, q.Flushes); err != nil {
			r.Self.Logger.Warn("cannot restore the flush times from before the quarantine", "error", err)
		}
	}
	r.releaseSetAside(ctx)
	return nil
}

// setPolicy changes the keeper's policy, unless an operator has decided.
func (r *Manager) setPolicy(policy topology.Leftovers) error {
	r.quarantine.mu.Lock()
	defer r.quarantine.mu.Unlock()
	if r.quarantine.resuming {
		return ErrResume
	}
	if r.Self.Keeper.Leftovers() != topology.MergeLeftovers {
		r.Self.Keeper.SetLeftovers(policy)
	}
	return nil
}

// choosePolicy applies rule 2.
func (r *Manager) choosePolicy(ctx context.Context) topology.Leftovers {
	view := r.Self.Pool.View()
	stats := r.Stats.All(ctx)
	up := health.UpIn(view)
	q := r.quarantine
	s := r.Self.Keeper.State()
	if s == nil || !s.Confirmed {
		return topology.HoldLeftovers
	}
	oldCopy := r.oldCopy()
	matchesByName := q.Cluster == "" && slices.Contains(member.Names(s), r.Self.Name)
	own := q.Cluster == s.Cluster() || matchesByName
	if (own || q.empty) && s.Intact(func(m *ring.Member) bool {
		st, answered := stats[m.Name]
		serves := up(m) && answered && st.Trouble == "" && st.Waits == ""
		complete := st.Quarantine == "" && st.Damage.File() == "" && !resumedSince(oldCopy, &st)
		return serves && complete
	}) {
		return topology.DiscardLeftovers
	}
	return topology.HoldLeftovers
}

// MayResume reports whether this node is in quarantine, and knows a ring that it could return to. Call it before Run.
func (r *Manager) MayResume() bool { return r.quarantine != nil && r.quarantine.Former != nil }

// FormerMembers returns the members of the last ring that this node knew before its quarantine.
func (r *Manager) FormerMembers() []string {
	if r.quarantine == nil {
		return nil
	}
	if r.quarantine.Former == nil {
		return r.quarantine.Holders
	}
	return r.quarantine.Former.Members
}

// State returns what this node reports about its quarantine.
func (r *Manager) State() health.Quarantine {
	switch policy := r.Self.Keeper.Leftovers(); {
	case policy == topology.NoLeftovers:
		return ""
	case policy != topology.HoldLeftovers:
		return health.Rejoining
	case time.Since(r.Self.Started) < quarantineDelay+2*quarantineCheck, r.quarantine.salvaging.Load():
		return health.Checking
	}
	return health.Held
}

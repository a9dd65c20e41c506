package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// A store that has lost writes must not count toward a quorum, but may hold the last copy of
// other keys. It is quarantined:
//
//  1. The node takes a new storage identity and keeps the entries. It bootstraps no cluster.
//  2. It asks to be admitted only while healthy members of its own cluster are a majority and
//     have every acknowledged write. The store is emptied after they have admitted it.
//  3. Otherwise it waits for an operator: see recover.go.
//
// A store that has entries but no ring state is treated the same way.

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
	// Flushes take effect again only in Cluster. In another cluster they would delete the wrong keys.
	Flushes replica.FlushTimes `json:"flushes,omitzero"`
}

// formerMember is what a node was in the ring when its store failed.
type formerMember struct {
	Storage uint64          `json:"storage,string"`
	Members []string        `json:"members"`
	Ring    json.RawMessage `json:"ring"` // see topology.State.Checkpoint
}

// quarantine is the state of a node that started on a quarantined store.
type quarantine struct {
	quarantineRecord
	empty bool // no entry survived

	mu       sync.Mutex // guards resuming, and changes of the keeper's policy
	resuming bool
}

// Handoff returns a function that prepares the reopened store for the node that succeeds this
// one. cause is what Run returned: ErrLostStore, ErrSetBack, ErrForsaken or ErrResume. The
// function deletes no entries, except from a cache, and can be called again after an error.
func (n *Node) Handoff(cause error) func(context.Context, kv.Store) error {
	return func(ctx context.Context, store kv.Store) error {
		meta, ok := store.(kv.Metadata)
		if !ok || evicts(store) {
			return Reset(ctx, store, n.cfg.Name, n.cfg.Ring.Partitions)
		}
		record, err := n.nextQuarantine(cause)
		if err != nil {
			return err
		}
		// GC thresholds would make the store refuse the old entries that it has lost.
		if err := replica.Reset(ctx, meta); err != nil {
			return fmt.Errorf("quarantine the store: %w", err)
		}
		if err := errors.Join(n.carrySeeds(ctx, store, meta), replica.CarryFlushes(ctx, meta, record.Flushes)); err != nil {
			return err
		}
		// A single node has no other replica to wait for.
		if f := record.Former; f != nil && (errors.Is(cause, ErrResume) || len(f.Members) == 1) {
			record.Storage, err = f.Storage, topology.Resume(ctx, meta, f.Ring)
		} else {
			err = kv.SaveJSON(ctx, meta, quarantineName, "the quarantine record", record)
		}
		if err != nil {
			return err
		}
		levels := n.levels.Levels() // the remaining entries may need them
		return saveIdentity(ctx, meta, identity{Node: n.cfg.Name, Storage: record.Storage, Required: levels.Required, Enabled: levels.Enabled})
	}
}

func evicts(store kv.Store) bool {
	evictor, ok := store.(kv.Evictor)
	return ok && evictor.Evicts()
}

// nextQuarantine returns the record for this node's successor.
func (n *Node) nextQuarantine(cause error) (record quarantineRecord, err error) {
	switch s := n.keeper.State(); {
	case n.keeper.Leftovers() != topology.NoLeftovers:
		record = n.quarantine.quarantineRecord
	case s != nil:
		record.Cluster, record.Flushes = s.Cluster(), n.replica.FlushTimes()
		if errors.Is(cause, ErrLostStore) && s.Member(n.id) != nil && !s.Forgotten(n.id) {
			record.Former = &formerMember{Storage: n.id, Members: memberNames(s)}
			record.Former.Ring, err = s.Checkpoint()
		}
	}
	record.Format, record.Storage = quarantineFormat, rand.Uint64()
	return record, err
}

// activeMembers returns the members of all live ring versions that are not forgotten, each once.
func activeMembers(s *topology.State) (members []ring.Member) {
	if s == nil {
		return nil
	}
	seen := map[uint64]bool{}
	for _, r := range s.Live {
		for _, m := range r.Members() {
			if !seen[m.Storage] && !s.Forgotten(m.Storage) {
				members = append(members, m)
			}
			seen[m.Storage] = true
		}
	}
	return members
}

func memberNames(s *topology.State) (names []string) {
	for _, m := range activeMembers(s) {
		names = append(names, m.Name)
	}
	return names
}

// loadQuarantine quarantines the store if necessary. The ring state has been loaded.
func (n *Node) loadQuarantine(ctx context.Context, meta kv.Metadata) error {
	s := n.keeper.State()
	if !n.cfg.Quarantine || meta == nil || s != nil && (s.Own() != topology.Progress{} || s.Member(n.id) != nil) {
		return nil
	}
	q := new(quarantine)
	_, err := kv.LoadJSON(ctx, meta, quarantineName, "the quarantine record", &q.quarantineRecord)
	if err = cmp.Or(feature.CheckFormat(q.Format, quarantineFormat), err); err != nil {
		return err
	}
	if q.Storage != n.id {
		q.quarantineRecord = quarantineRecord{}
	}
	if q.empty, err = isEmpty(ctx, n.store, n.cfg.Ring.Partitions); err != nil || q.empty && q.Former == nil {
		return err
	}
	n.quarantine = q
	n.keeper.SetLeftovers(topology.HoldLeftovers)
	if q.Former == nil {
		return nil
	}
	// This also keeps peers that restarted with empty stores from bootstrapping.
	n.keeper.AwaitCluster()
	return n.pool.Update(func(f *membership.NodeMeta) { f.Cluster = membership.Newcomer(q.Cluster) })
}

// isEmpty reports whether a store has no entries that can be listed.
func isEmpty(ctx context.Context, store kv.Store, partitions int) (bool, error) {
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
	if err != nil {
		return false, fmt.Errorf("check the store for entries: %w", err)
	}
	return empty, nil
}

// watchQuarantine keeps the keeper's policy up to date until the node is admitted or ctx ends.
// It returns ErrResume when an operator has asked the node to resume its former identity.
func (n *Node) watchQuarantine(ctx context.Context) error {
	tick := time.NewTicker(quarantineCheck)
	defer tick.Stop()
	var warned time.Time
	for n.keeper.Leftovers() != topology.NoLeftovers {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if time.Since(n.began) < quarantineDelay {
			continue
		}
		if err := n.setPolicy(n.choosePolicy(ctx)); err != nil {
			return err
		}
		if n.keeper.Leftovers() == topology.HoldLeftovers && time.Since(warned) > time.Minute {
			warned = time.Now()
			n.logger.Error("the store has lost data and no healthy majority can rebuild it; its remaining keys are kept: " +
				"run `thunderdb recover` to continue from them")
		}
	}
	if q := n.quarantine; q != nil && n.cluster() == q.Cluster {
		if err := n.replica.TakeFlushes(ctx, q.Flushes); err != nil {
			n.logger.Warn("cannot restore the flush times from before the quarantine", "error", err)
		}
	}
	return nil
}

// setPolicy changes the keeper's policy, unless an operator has decided.
func (n *Node) setPolicy(policy topology.Leftovers) error {
	n.quarantine.mu.Lock()
	defer n.quarantine.mu.Unlock()
	if n.quarantine.resuming {
		return ErrResume
	}
	if n.keeper.Leftovers() != topology.MergeLeftovers {
		n.keeper.SetLeftovers(policy)
	}
	return nil
}

// choosePolicy applies rule 2.
func (n *Node) choosePolicy(ctx context.Context) topology.Leftovers {
	view := n.pool.View()
	stats, up := n.held(ctx, view), health.UpIn(view)
	q, s := n.quarantine, n.keeper.State()
	if s == nil || !s.Confirmed {
		return topology.HoldLeftovers
	}
	own := q.Cluster == s.Cluster() || q.Cluster == "" && slices.Contains(memberNames(s), n.cfg.Name)
	if (own || q.empty) && s.Intact(func(m *ring.Member) bool {
		st, answered := stats[m.Name]
		return up(m) && answered && st.Trouble == "" && st.Waits == "" && st.Quarantine == ""
	}) {
		return topology.DiscardLeftovers
	}
	return topology.HoldLeftovers
}

// formerMembers returns the members of the ring that this node was in when its store failed.
func (n *Node) formerMembers() []string {
	if n.quarantine == nil || n.quarantine.Former == nil {
		return nil
	}
	return n.quarantine.Former.Members
}

// quarantineState returns what this node reports about its quarantine.
func (n *Node) quarantineState() health.Quarantine {
	switch policy := n.keeper.Leftovers(); {
	case policy == topology.NoLeftovers:
		return ""
	case policy != topology.HoldLeftovers:
		return health.Rejoining
	case time.Since(n.began) < quarantineDelay+2*quarantineCheck:
		return health.Checking
	}
	return health.Held
}

package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// This file connects package retention to the node, and holds the checks of the operations that
// must notice a purged tombstone.

// shareTimeout bounds how long a silent member delays a collection or an export.
const shareTimeout = time.Second

func (n *Node) newRetention(ctx context.Context, meta kv.Metadata) (*retention.Policy, error) {
	counter, _ := n.store.(kv.Counter)
	return retention.New(ctx, retention.Config{
		MaxGrace: n.cfg.TombstoneGrace, Meta: meta, Now: n.clock.Now, Passed: n.clock.Passed, Room: n.Room, Counter: counter,
		Adaptive: func() bool { return n.levels.Enabled(feature.EarlyCollection) },
		Progress: n.replica.Collected, Blocked: n.collectionBlocked, Loading: n.seeds.unfinished, Share: n.shareRetention,
		Recovered: n.replica.Recovered,
	})
}

func (n *Node) collectionBlocked() bool {
	s := n.keeper.State()
	return s == nil || !s.Settled() || slices.ContainsFunc(s.Ring.Members(), func(m ring.Member) bool {
		return m.Storage != n.id && n.peers.Away(m.Name)
	})
}

func (n *Node) shareRetention(ctx context.Context, own retention.State) (answers []retention.State, complete bool) {
	s := n.keeper.State()
	if s == nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	members := s.Read.Members()
	answers, heard := make([]retention.State, len(members)), make([]bool, len(members))
	inParallel(len(members), func(at int) func() {
		if heard[at] = members[at].Storage == n.id; heard[at] {
			return nil
		}
		return func() {
			client, err := n.peers.To(&members[at])
			heard[at] = err == nil && client.Ask(ctx, retention.Question, own, &answers[at]) == nil
		}
	})
	for p := range s.Read.Partitions() {
		if !slices.ContainsFunc(s.Read.Replicas(p), func(at int) bool { return heard[at] }) {
			return answers, false
		}
	}
	return answers, true
}

// purgedSince reports whether the cluster may have purged a tombstone from a Unix millisecond or
// later. One replica of each partition suffices, because all raise their GC threshold before a purge.
func (n *Node) purgedSince(ctx context.Context, since int64) (bool, error) {
	cluster, err := n.clusterRetention(ctx)
	return cluster.Threshold > since, err
}

func (n *Node) clusterRetention(ctx context.Context) (retention.State, error) {
	cluster, complete := n.retention.Cluster(ctx)
	if !complete && n.levels.Enabled(feature.EarlyCollection) {
		return retention.State{}, fmt.Errorf("read the GC thresholds: no replica of some partitions answered: %w", peer.ErrUnavailable)
	}
	return cluster, nil
}

// checkDeletions returns ErrSince if a listing of changes may have missed a deletion. Thresholds only
// rise, so a check after the last page covers all of them. The first page is checked to fail early.
func (n *Node) checkDeletions(ctx context.Context, req *ListRequest, page *Page) error {
	if req.Since == 0 || req.Cursor != "" && !page.Complete {
		return nil
	}
	cluster, err := n.clusterRetention(ctx)
	if cluster.Recovered > max(req.Since, req.Previous) {
		return fmt.Errorf("%w: a store has lost data since then; take a full export", ErrSince)
	}
	if cluster.Threshold > max(req.Since, req.Previous-retention.ExportMargin.Milliseconds()) {
		return fmt.Errorf("%w: tombstones from that period have been purged; take a full export", ErrSince)
	}
	return err
}

// PinTombstones returns a value for [kv.Condition.Since], and asks the cluster to keep the tombstones
// of later writes until release is called, which must happen once. It keeps them for up to five
// minutes, space permitting.
func (n *Node) PinTombstones() (since int64, release func()) { return n.retention.Pin() }

// mayBePurged reports whether e is missing, and a write since op's kv.Condition.Since may have been
// purged or evicted. Call it after reading e.
func (n *Node) mayBePurged(op *kv.Op, e *kv.Entry) bool {
	return !e.Version.Written() && seesTombstones(op) && op.If.Since != 0 && n.purgedBelow(op.Key) > kv.Reading(op.If.Since)
}

// purgedBelow returns the Version.Time below which a key's writes may have left no entry.
func (n *Node) purgedBelow(key []byte) uint64 {
	return max(n.replica.Threshold(key), n.replica.Floor(key).Time+1)
}

// takesSpace reports whether an operation may store a value.
func takesSpace(op *kv.Op) bool { return op.Verb == kv.Put || op.Verb == kv.Update }

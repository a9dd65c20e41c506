package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

const (
	seedsName    = "seeds" // in the store's metadata
	seedsFormat  = 1
	seedsWhat    = "the list of loaded files"
	seedQuestion = "seeds" // takes seedMarks and returns a seedAnswer
	// seedGossip is how often a node compares its records with those of one other member.
	seedGossip = 30 * time.Second
)

// seedMark records one load of a seed.
type seedMark struct {
	Started int64  `json:"started"`       // Unix milliseconds
	Cutoff  uint64 `json:"cutoff,string"` // as kv.Version.Time: the file replaces only older entries
	Done    bool   `json:"done,omitempty"`
}

// seedMarks is keyed by Seed.ID.
type seedMarks map[string]seedMark

type savedSeeds struct {
	Format int       `json:"format"`
	Marks  seedMarks `json:"marks"`
}

func saveSeeds(ctx context.Context, meta kv.Metadata, marks seedMarks) error {
	return kv.SaveJSON(ctx, meta, seedsName, seedsWhat, savedSeeds{seedsFormat, marks})
}

type seedAnswer struct {
	Marks   seedMarks `json:"marks"`
	Saved   bool      `json:"saved"` // the marks in the question
	Loading bool      `json:"loading,omitempty"`
}

// seedLog is a node's copy of the cluster's records. Every node keeps one, so the records outlive
// the nodes that loaded the files.
type seedLog struct {
	meta       kv.Metadata // nil if the store has none
	unrecorded bool        // the store had been used, but had no log, when this node started
	loading    atomic.Bool

	saving sync.Mutex // held while marks is replaced
	marks  atomic.Pointer[seedMarks]
}

// open loads the log. A store that is not in use starts with an empty one, whatever it has saved
// for an earlier cluster.
func (l *seedLog) open(ctx context.Context, meta kv.Metadata, inUse bool) error {
	l.meta = meta
	l.marks.Store(&seedMarks{})
	if meta == nil {
		return nil
	}
	if inUse {
		var saved savedSeeds
		if found, err := kv.LoadJSON(ctx, meta, seedsName, seedsWhat, &saved); found || err != nil {
			l.marks.Store(&saved.Marks)
			return cmp.Or(feature.CheckFormat(saved.Format, seedsFormat), err)
		}
	}
	l.unrecorded = inUse
	if err := saveSeeds(ctx, meta, seedMarks{}); !inUse {
		return err
	}
	return nil // a node on a full disk must still start
}

// snapshot returns the current marks, which must not be modified.
func (l *seedLog) snapshot() seedMarks { return *l.marks.Load() }

// unfinished returns when the latest load that is not complete started, or 0.
func (l *seedLog) unfinished() (started int64) {
	for _, mark := range l.snapshot() {
		if !mark.Done {
			started = max(started, mark.Started)
		}
	}
	return started
}

// merge adds marks and saves the result. The order of merges does not matter.
func (l *seedLog) merge(ctx context.Context, in seedMarks) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	next := seedMarks{}
	maps.Copy(next, l.snapshot())
	for id, mark := range in {
		if own, ok := next[id]; ok {
			mark = seedMark{min(own.Started, mark.Started), min(own.Cutoff, mark.Cutoff), own.Done || mark.Done}
		}
		next[id] = mark
	}
	if l.meta != nil && !maps.Equal(next, l.snapshot()) {
		if err := saveSeeds(ctx, l.meta, next); err != nil {
			return err
		}
	}
	l.marks.Store(&next)
	return nil
}

// carrySeeds saves the log in a store that may have lost its metadata. If the entries are gone
// too, so is what the files held, and the log starts empty.
func (n *Node) carrySeeds(ctx context.Context, store kv.Store, meta kv.Metadata) error {
	marks := n.seeds.snapshot()
	if empty, err := isEmpty(ctx, store, n.cfg.Ring.Partitions); err != nil {
		return err
	} else if empty {
		marks = seedMarks{}
	}
	return saveSeeds(ctx, meta, marks)
}

func (n *Node) answerSeeds(ctx context.Context, raw json.RawMessage) (any, error) {
	var in seedMarks
	if err := json.Unmarshal(raw, &in); err != nil {
		return nil, fmt.Errorf("decode %s: %w", seedsWhat, err)
	}
	loading := n.seeds.loading.Load() // first, so that a load that has ended shows in the marks
	saved := n.stall.Stalled() == nil && n.seeds.merge(ctx, in) == nil
	return seedAnswer{Marks: n.seeds.snapshot(), Saved: saved, Loading: loading}, nil
}

// gossipSeeds fetches the cluster's records when this node starts, and then keeps them up to date
// until ctx ends. A later exchange makes up for one that fails.
func (n *Node) gossipSeeds(ctx context.Context) error {
	if _, err := n.keeper.Wait(ctx, func(s *topology.State) bool { return s.Confirmed }); err == nil {
		_, _ = n.shareSeeds(ctx)
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(seedGossip):
		}
		members := n.keeper.State().Ring.Members()
		var answer seedAnswer
		name := members[rand.N(len(members))].Name
		if name != n.cfg.Name && n.peers.Ask(ctx, name, seedQuestion, n.seeds.snapshot(), &answer) == nil {
			_ = n.seeds.merge(ctx, answer.Marks)
		}
	}
}

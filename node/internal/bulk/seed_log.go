package bulk

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

const (
	seedsName   = "seeds" // in the store's metadata
	seedsFormat = 1
	seedsWhat   = "the list of loaded files"
	// seedGossip is how often a node compares its records with those of one other member.
	seedGossip = 30 * time.Second
)

type savedSeeds struct {
	Format int       `json:"format"`
	Marks  seedMarks `json:"marks"`
}

func saveSeeds(ctx context.Context, meta kv.Metadata, marks seedMarks) error {
	return kv.SaveJSON(ctx, meta, seedsName, seedsWhat, savedSeeds{seedsFormat, marks})
}

// seedQuestion exchanges the records of two nodes.
const seedQuestion peer.Question[seedMarks, seedAnswer] = "seeds"

type seedAnswer struct {
	Marks   seedMarks `json:"marks"`
	Saved   bool      `json:"saved"` // the marks in the question
	Loading bool      `json:"loading,omitempty"`
	// KnowsClaims is always true. Without it, release 0.14.0 postpones its load.
	KnowsClaims bool `json:"knows_claims,omitempty"`
	// Unused says that the store is new, and has no entry and no trace of one.
	Unused bool `json:"unused,omitempty"`
	// Offer is nil if the node has no file.
	Offer *datafile.Offer `json:"offer,omitempty"`
	// Flushes are those that the node knows of.
	Flushes replica.FlushTimes `json:"flushes,omitzero"`
}

// SeedLog is a node's copy of the cluster's records. Every node keeps one, so the records outlive
// the nodes that loaded the files.
type SeedLog struct {
	meta    kv.Metadata // nil if the store has none
	isNew   bool        // the store was not in use when this node started
	loading atomic.Bool

	saving sync.Mutex // held while marks is replaced
	marks  atomic.Pointer[seedMarks]
}

// Open loads the log. A store that is not in use starts with an empty one, whatever it has saved
// for an earlier cluster. One that is in use but has no log is from a release that loaded files without marks.
func (l *SeedLog) Open(ctx context.Context, meta kv.Metadata, inUse bool) error {
	l.meta = meta
	l.isNew = !inUse
	l.marks.Store(&seedMarks{})
	if meta == nil {
		return nil
	}
	if !inUse {
		return saveSeeds(ctx, meta, seedMarks{})
	}
	var saved savedSeeds
	if found, err := kv.LoadJSON(ctx, meta, seedsName, seedsWhat, &saved); found || err != nil {
		l.marks.Store(&saved.Marks)
		return cmp.Or(feature.CheckFormat(saved.Format, seedsFormat), err)
	}
	l.marks.Store(new(unrecordedMarks()))
	_ = saveSeeds(ctx, meta, l.snapshot()) // A node on a full disk must still start.
	return nil
}

// snapshot returns the current marks, which must not be modified.
func (l *SeedLog) snapshot() seedMarks { return *l.marks.Load() }

// Unfinished returns when the latest load that may still continue started, or 0.
func (l *SeedLog) Unfinished() (started int64) { return l.snapshot().unfinished() }

// merge adds marks and saves the result. The order of merges does not matter.
func (l *SeedLog) merge(ctx context.Context, in seedMarks) error {
	if len(in) == 0 {
		return nil
	}
	l.saving.Lock()
	defer l.saving.Unlock()
	next := l.snapshot().joined(in)
	if l.meta != nil && !maps.Equal(next, l.snapshot()) {
		if err := saveSeeds(ctx, l.meta, next); err != nil {
			return err
		}
	}
	l.marks.Store(&next)
	return nil
}

// Carry saves the log in a store that may have lost its metadata. If the store is empty, the files'
// keys are gone too, and the log starts empty.
func (l *SeedLog) Carry(ctx context.Context, meta kv.Metadata, empty bool) error {
	if empty {
		return saveSeeds(ctx, meta, seedMarks{})
	}
	return saveSeeds(ctx, meta, l.snapshot())
}

// Register makes a server answer the other nodes' questions about seeds.
func (s *Seeder) Register(answers peer.Answers) {
	seedQuestion.Register(answers, s.answer)
}

func (s *Seeder) answer(ctx context.Context, in seedMarks) (seedAnswer, error) {
	loading := s.Log.loading.Load() // first, so that a load that has ended shows in the marks
	saved := s.Stalled() == nil && s.merge(ctx, in) == nil
	return seedAnswer{
		Marks: s.Log.snapshot(), Saved: saved, Loading: loading, KnowsClaims: true, Unused: s.isUnused(), Offer: s.File.Offer(),
		Flushes: s.Replica.FlushTimes(),
	}, nil
}

// Run fetches the cluster's records when this node starts, and then keeps them up to date
// until ctx ends. A later exchange makes up for one that fails.
func (s *Seeder) Run(ctx context.Context) error {
	s.noteFounders(ctx)
	switch _, err := s.Self.Keeper.Wait(ctx, func(state *topology.State) bool { return state.Confirmed }); {
	case err != nil:
	case s.File.Offer() != nil:
		_ = s.claimOwnFile(ctx)
	default:
		_, _ = s.share(ctx)
	}
	if !sleep.For(ctx, seedGossip) {
		return nil
	}
	var unsaved seedMarks
	spec := task.Spec{Name: "saving the list of loaded files", Impact: task.Warns}
	task.New(ctx, nil, spec).Run(task.Schedule{Pause: seedGossip}, func(ctx context.Context) error {
		if len(unsaved) == 0 {
			unsaved = s.exchangeMarks(ctx)
		}
		if len(unsaved) == 0 {
			return nil
		}
		if err := s.merge(ctx, unsaved); err != nil {
			return err
		}
		unsaved = nil
		return nil
	})
	return nil
}

// exchangeMarks returns the records of a random member, or nil if that is this node or does not answer.
func (s *Seeder) exchangeMarks(ctx context.Context) seedMarks {
	members := s.Self.Keeper.State().Ring.Members()
	name := members[rand.N(len(members))].Name
	if name == s.Self.Name {
		return nil
	}
	answer, err := seedQuestion.AskNode(ctx, s.Self.Peers, name, s.Log.snapshot())
	if err != nil {
		return nil
	}
	return answer.Marks
}

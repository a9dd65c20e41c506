package nodetest

import (
	"cmp"
	"context"
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// storeSummaries are like the disk store's. They suffer the faults of their store.
type storeSummaries struct {
	*fakes.Summaries
	store *store
}

// addSummaries gives the store of a new process summaries if Options.summaries is set. One process in three must
// build about half of them, as after an upgrade.
func (c *Cluster) addSummaries(l *life) {
	if !c.opts.summaries {
		return
	}
	kept := fakes.NewSummaries(l.store.Store, c.opts.Partitions)
	dice := rand.New(rand.NewPCG(c.opts.Seed, l.boot))
	upgraded := dice.IntN(3) == 0
	for p := range c.opts.Partitions {
		if upgraded && dice.IntN(2) == 0 {
			kept.Drop(p)
		}
	}
	l.store.summaries = storeSummaries{Summaries: kept, store: l.store}
}

var _ derived.SummarySource = (*store)(nil)

// Summaries implements [derived.SummarySource].
func (s *store) Summaries() derived.Summaries { return s.summaries }

// Build implements [derived.Summaries].
func (s storeSummaries) Build(ctx context.Context, partition int) error {
	s.store.awaitSync()
	if err := cmp.Or(s.store.alive(), s.store.fail(), s.store.gate().Check(context.Background(), partition)); err != nil {
		return err
	}
	return s.Summaries.Build(ctx, partition)
}

// Timed implements [derived.Summaries].
func (s storeSummaries) Timed(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	if err := cmp.Or(s.store.alive(), s.store.gate().Check(ctx, partition)); err != nil {
		return err
	}
	return s.Summaries.Timed(ctx, partition, visit)
}

// Expiring implements [derived.Summaries].
func (s storeSummaries) Expiring(ctx context.Context, until int64, visit func(key []byte, expires int64) bool) error {
	if err := s.store.alive(); err != nil {
		return err
	}
	return s.Summaries.Expiring(ctx, until, visit)
}

package maintenance

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// screen resolves the offers that the target's marks prove obsolete, and discards their entries at the source.
func (t *target) screen(ctx context.Context, offers []offer) error {
	if t.from == nil {
		return nil
	}
	var marked []*offer
	for i := range offers {
		if e := offers[i].entry; e.Version.Time < t.to.ActiveMark(t.m.partitionOf(e.Key)) {
			marked = append(marked, &offers[i])
		}
	}
	if len(marked) == 0 {
		return nil
	}
	// The source is read last, so that a pass in between raises only its mark.
	refs := refsOf(marked)
	targets := t.to.Versions(ctx, refs)
	sources := t.from.Versions(ctx, refs)
	if err := failure(slices.Concat(targets, sources)); err != nil {
		return err
	}
	var obsolete []kv.Ref
	for i, ref := range refs {
		atSource := replica.AnswerOf(0, &sources[i], false)
		atTarget := replica.AnswerOf(0, &targets[i], false)
		isCurrent := atSource.Entry.Version == ref.Version
		switch {
		case !isCurrent && replica.Missing(&atTarget.Entry) && replica.Missing(&atSource.Entry): // It was purged meanwhile.
			marked[i].state = admission.Resolved
		case isCurrent && replica.Obsolete(&atSource, &atTarget, t.m.Clock.Passed()):
			marked[i].state = admission.Resolved
			obsolete = append(obsolete, ref)
		}
	}
	if len(obsolete) == 0 || t.m.Replica.Disabled == gcrule.Discard {
		return nil
	}
	return t.from.Discard(ctx, obsolete)
}

// failure returns the first error of reads, other than a missing key.
func failure(results []kv.Result) error {
	for i := range results {
		if err := results[i].Err; err != nil && !errors.Is(err, kv.ErrNotFound) {
			return err
		}
	}
	return nil
}

func (m *Maintenance) partitionOf(key []byte) int { return kv.Partition(key, m.cfg.Partitions) }

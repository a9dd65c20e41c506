package maintenance

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/node/replica"
)

// holder is a local or remote replica in a comparison.
type holder interface {
	antientropy.Replica
	// ActiveMark returns a partition's active mark. A remote one is as of the last call of Digests.
	ActiveMark(partition int) uint64
	Versions(ctx context.Context, refs []kv.Ref) []kv.Result
	Discard(ctx context.Context, refs []kv.Ref) error
}

// screened is the target of a repair that is not given the entries that its marks prove obsolete.
// They are discarded at their source instead.
type screened struct {
	antientropy.Replica
	to, from holder
	m        *Maintenance
}

// screen returns target, which writes to the replica to, screened against entries of from.
func (m *Maintenance) screen(target antientropy.Replica, to, from holder) antientropy.Replica {
	return screened{target, to, from, m}
}

// Apply implements [antientropy.Replica].
func (s screened) Apply(ctx context.Context, entries []kv.Entry) ([]kv.Version, error) {
	held := make([]kv.Version, len(entries))
	if err := s.discard(ctx, entries, held); err != nil {
		return held, err
	}
	var rest []kv.Entry
	var at []int
	for i := range entries {
		if held[i].IsZero() {
			rest, at = append(rest, entries[i]), append(at, i)
		}
	}
	if len(rest) == 0 {
		return held, nil
	}
	applied, err := s.Replica.Apply(ctx, rest)
	for i, v := range applied {
		held[at[i]] = v
	}
	return held, err
}

// discard removes the obsolete entries from their source, and sets their held to the mark.
func (s screened) discard(ctx context.Context, entries []kv.Entry, held []kv.Version) error {
	var refs []kv.Ref
	var at []int
	for i := range entries {
		if e := &entries[i]; e.Version.Time < s.to.ActiveMark(s.m.partitionOf(e.Key)) {
			refs, at = append(refs, kv.Ref{Key: e.Key, Version: e.Version}), append(at, i)
		}
	}
	if len(refs) == 0 {
		return nil
	}
	// The source is read last, so that a pass in between raises only its mark.
	targets := s.to.Versions(ctx, refs)
	sources := s.from.Versions(ctx, refs)
	if err := failure(slices.Concat(targets, sources)); err != nil {
		return err
	}
	var obsolete []kv.Ref
	for i, ref := range refs {
		source, target := replica.AnswerOf(0, &sources[i], false), replica.AnswerOf(0, &targets[i], false)
		switch {
		case source.Entry.Version != ref.Version && replica.Missing(&target.Entry) && replica.Missing(&source.Entry):
			held[at[i]] = kv.Version{Time: ref.Version.Time + 1} // purged meanwhile
		case source.Entry.Version == ref.Version && replica.Obsolete(&source, &target, s.m.Clock.Passed()):
			obsolete, held[at[i]] = append(obsolete, ref), kv.Version{Time: target.Mark}
		}
	}
	if len(obsolete) == 0 || s.m.Replica.Disabled == gcrule.Discard {
		return nil
	}
	return s.from.Discard(ctx, obsolete)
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

package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/client"
)

// apply commits units together with their checkpoint. If they exceed a limit of the target, it commits them in parts.
func (s *shard) apply(ctx context.Context, f *feed, units []unit) error {
	if len(units) == 0 {
		return nil
	}
	s.progress.Store(&progress{f, s.progress.Load().applied, units[0].arrived})
	applied, err := s.commit(ctx, f, units)
	failed, commandFailed := errors.AsType[commandError](err)
	switch {
	case err == nil:
		return s.complete(ctx, f, units[len(units)-1])
	case commandFailed && failed.rejectsData() && applied < len(units):
		return s.skipFirst(ctx, f, units[applied:], failed)
	case !exceedsLimit(err):
		return err
	case len(units) == 1:
		return s.skipFirst(ctx, f, units, err)
	}
	half := halve(units)
	if units[half-1].continued && !s.divided.Swap(true) {
		s.say("a transaction exceeds a limit of the cluster; such transactions are applied in parts")
	}
	if err := s.apply(ctx, f, units[:half]); err != nil {
		return err
	}
	return s.apply(ctx, f, units[half:])
}

// halve returns the index at which to divide two or more units. It is inside a transaction only if there is just one.
func halve(units []unit) int {
	middle := len(units) / 2
	for distance := range middle + 1 {
		for _, i := range []int{middle - distance, middle + distance} {
			if i > 0 && i < len(units) && !units[i-1].continued {
				return i
			}
		}
	}
	return middle
}

// commit applies units in one transaction, and returns how many have taken effect. After a commandError, those
// are the units before the failed one, and the shard has no checkpoint.
func (s *shard) commit(ctx context.Context, f *feed, units []unit) (applied int, err error) {
	p, ends := s.plan(units)
	if last := units[len(units)-1]; !last.partial && last.flush == nil {
		p.ops = append(p.ops, s.saveProgress(f, last)...)
	}
	err = s.manifest.commit(ctx, p.keys, p.ops)
	applied = len(units)
	if failed, ok := errors.AsType[commandError](err); ok {
		succeeded := len(p.ops) - failed.unapplied
		applied, _ = slices.BinarySearch(ends, succeeded+1)
		p, _ = s.plan(units[:applied])
	} else if err != nil {
		return 0, err
	}
	p.committed()
	for _, u := range units[:applied] {
		if len(u.ops) > 0 && !u.partial {
			s.writes.Add(1)
		}
		if u.needsWriter() {
			s.updates.Add(1)
		}
	}
	return applied, err
}

// plan returns the plan for units, and the number of its ops up to the end of each unit.
func (s *shard) plan(units []unit) (p *plan, ends []int) {
	p = s.manifest.skipped.plan()
	p.ops = append(p.ops, dropCheckpoint(s.index))
	for i := range units {
		p.add(&units[i])
		ends = append(ends, len(p.ops))
	}
	return p, ends
}

// saveProgress returns the ops that store the position after a unit.
func (s *shard) saveProgress(f *feed, u unit) []op {
	o := f.origin()
	o.Offset = u.offset
	return []op{checkpoint{o.Position, u.db}.save(s.index), o.save(s.index)}
}

// complete runs the flush of a committed unit, and publishes the position after the unit.
func (s *shard) complete(ctx context.Context, f *feed, u unit) error {
	if u.flush != nil {
		s.say("the source was flushed; deleting the keys that were copied from it")
		if err := s.manifest.deleteKeys(ctx, *u.flush); err != nil {
			return fmt.Errorf("apply a flush: %w", err)
		}
		if err := s.target.do(ctx, s.saveProgress(f, u)...); err != nil {
			return err
		}
	}
	if !u.partial {
		s.advance(f, checkpoint{Position{ID: f.end().ID, Offset: u.offset}, u.db})
	}
	return nil
}

// skipFirst applies units, of which the target has refused the first.
func (s *shard) skipFirst(ctx context.Context, f *feed, units []unit, refusal error) error {
	first := &units[0]
	if first.refusal != nil || len(first.ops) == 0 {
		return refusal
	}
	if problem, ok := errors.AsType[*client.Problem](refusal); ok {
		refusal = problem
	}
	if !s.SkipUnsupported {
		return unstorableError{cannotApply(first.ops[0], refusal)}
	}
	first.refusal = refusal
	return s.apply(ctx, f, units)
}

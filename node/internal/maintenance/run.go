package maintenance

import (
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/retention"
)

var (
	straysTask     = task.Spec{Name: "the check for stray entries", Warning: "cannot look for entries of partitions that have moved; will retry"}
	promisesTask   = task.Spec{Name: "resolving interrupted writes", Warning: "cannot resolve interrupted conditional writes; will retry"}
	collectionTask = task.Spec{Name: "tombstone collection", Warning: "tombstone collection failed; will retry"}
	holdsTask      = task.Spec{Name: "saving the time of the last export or watch", Warning: "cannot save the time of the last export or watch; will retry"}
	expiryTask     = task.Spec{Name: "removing expired entries", Warning: "cannot remove expired entries; will retry"}
	hintsFlagTask  = task.Spec{Name: "saving the pending-hints flag", Warning: "cannot save the pending-hints flag"}
)

// Run runs the maintenance tasks until ctx is cancelled.
func (m *Maintenance) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	start := func(spec task.Spec, schedule task.Schedule, step func(context.Context) error) {
		running.Go(func() { task.New(ctx, m.Logger, spec).Run(schedule, step) })
	}
	if m.repairer != nil {
		running.Go(func() { _ = m.repair(ctx) }) // It returns nil.
		strays := &strayCheck{m: m}
		start(straysTask, task.Schedule{Every: straysEvery}, strays.step)
	}
	// An open promise blocks the repair of its key.
	start(promisesTask, task.Schedule{Every: hintsEvery, NoBackoff: true}, m.settlePromises)
	if m.Replica.DropsTombstones() {
		policy := m.Retention
		// The policy paces the passes. A full store depends on them, and on the measurements.
		start(collectionTask, task.Schedule{Every: policy.StepEvery(), NoBackoff: true}, func(ctx context.Context) error {
			return policy.Step(ctx, m.Collect)
		})
		running.Go(func() { m.measureAndSaveHolds(ctx) })
	}
	if expirer, ok := m.Store.(kv.Expirer); ok { // Whether an entry is live does not depend on it.
		start(expiryTask, task.Schedule{Every: sweepEvery}, func(ctx context.Context) error {
			removed, err := expirer.Expire(ctx, m.Clock.Passed(), sweepBudget)
			m.expired.Add(int64(removed))
			return err
		})
	}
	// Until the flag is saved, a crash would lose hints unnoticed.
	start(hintsFlagTask, task.Schedule{Every: saveHintsEvery, NoBackoff: true}, m.saveHints)
	return m.replayHints(ctx) // See HintStall for its failures.
}

// measureAndSaveHolds runs until ctx is cancelled. It then saves once more, for an export or a watch that has just begun.
func (m *Maintenance) measureAndSaveHolds(ctx context.Context) {
	const lastSaveTimeout = time.Second
	policy := m.Retention
	task.New(ctx, m.Logger, holdsTask).Run(task.Schedule{Every: m.measureEvery(), NoBackoff: true}, func(ctx context.Context) error {
		policy.Measure()
		return policy.Save(ctx)
	})
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSaveTimeout)
	defer cancel()
	if err := policy.Save(ctx); err != nil {
		m.Logger.Warn("cannot save the time of the last export or watch, so the next one may have to read all keys", "error", err)
	}
}

// measureEvery returns how often the space of tombstones is measured.
func (m *Maintenance) measureEvery() time.Duration {
	if store, ok := m.Store.(kv.NonBlocker); ok && store.NonBlocking() {
		return retention.Interval // It fills fastest, and is cheap to count.
	}
	return time.Second
}

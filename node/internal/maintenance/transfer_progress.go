package maintenance

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/copying"
)

// sizesTimeout bounds how long a copy waits for the sizes of its partitions.
const sizesTimeout = 2 * time.Second

// copyMeters measures the copies to this node.
type copyMeters struct {
	rebalance, refill copying.Meter
	refillEpoch       atomic.Uint64 // It identifies the damage that refill measures; see [damage.Gate].
}

// Copying returns the progress of the latest rebalance, and of the refill in progress.
func (m *Maintenance) Copying() copying.Report {
	report := copying.Report{Rebalance: m.meters.rebalance.Status(time.Now())}
	if emptied, epoch := m.emptiedByDamage(); len(emptied) > 0 && epoch == m.meters.refillEpoch.Load() {
		report.Refill = m.meters.refill.Status(time.Now())
	}
	return report
}

func (m *Maintenance) emptiedByDamage() (partitions []int, epoch uint64) {
	if control := damage.Of(m.Store); control != nil {
		return control.Gate().Emptied()
	}
	return nil, 0
}

// startRefillMeter starts the meter after new damage. It covers all partitions, although they are refilled in batches.
func (m *Maintenance) startRefillMeter() {
	if emptied, epoch := m.emptiedByDamage(); epoch != m.meters.refillEpoch.Load() {
		m.meters.refill.Start(emptied, copying.Exact(m.Store, emptied))
		m.meters.refillEpoch.Store(epoch)
	}
}

func (c copier) meter() *copying.Meter {
	if c.refill != nil {
		return &c.meters.refill
	}
	return &c.meters.rebalance
}

// measure makes a target report to the meter what it gets from a source.
func (c copier) measure(ctx context.Context, to *target, from *source) {
	if err := c.learnSizes(ctx, from); err != nil {
		c.Logger.Debug("cannot get the sizes of the partitions; progress will be less exact", "source", from.member.Name, "error", err)
	}
	to.onStored = func(e *kv.Entry) { c.meter().Stored(c.partitionOf(e.Key), e) }
	to.Replica = measured{Replica: to.Replica, copier: c, source: from.member.Storage}
}

func (c copier) learnSizes(ctx context.Context, from *source) error {
	if !c.meter().LacksSize(from.partitions) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(sizesTimeout))
	defer cancel()
	sizes, err := copying.SizesQuestion.AskMember(ctx, c.Peers, from.member, nil)
	if err != nil {
		return err
	}
	c.meter().Learn(time.Now(), sizes)
	return nil
}

// measured is a replica whose listings count as progress. Comparing large partitions with a second source can take
// minutes without storing anything.
type measured struct {
	antientropy.Replica
	copier copier
	source uint64
}

// List implements [antientropy.Replica].
func (m measured) List(ctx context.Context, partition int, from []byte, values bool) ([]kv.Entry, []byte, error) {
	if m.copier.meter().Compared(m.source, partition, from) {
		m.copier.noteProgress(0, 0)
	}
	return m.Replica.List(ctx, partition, from, values)
}

package coordinator

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A bulk load that skips existing keys first reads their versions from a quorum. A key that exists is not fetched,
// repaired or promised. A missing key may still have another coordinator's write in flight, which must not be lost:
//
//   - A record that keeps its version is a plain write. That version is old, so the other write wins.
//   - Any other record is a conditional write.

// createAll runs operations of kind Create, which have distinct keys and the same Need.
func (c *Coordinator) createAll(ctx context.Context, a *admittedCall, ops []kv.Op, results []kv.Result) {
	if allAlone(a.s, ops) { // On an only replica, the keys' locks make the conditions atomic.
		c.writeAll(ctx, a, ops, results)
		return
	}
	if err := c.checkProposals(a.s, ops); err != nil {
		kv.FailAll(results, notSent(err))
		return
	}
	unlock, err := c.locks.lockAll(ctx, ops)
	if err != nil {
		kv.FailAll(results, notSent(err))
		return
	}
	defer unlock()

	plain := c.newBatchWrite(0)
	defer plain.free()
	conditional := runPart{indexes: c.divideCreates(ctx, a.s, ops, results, plain)}
	if len(conditional.indexes) > 0 {
		conditional.fill(ops)
		replicas := acceptors{c: c, s: a.s, sparesLowStores: true}
		c.proposer.Run(ctx, replicas, conditional.ops, conditional.results, noLocalCopy)
		conditional.copyResults(results)
	}
	plain.apply(ctx, a, results)
	plain.complete(ops, results)
}

// divideCreates reads the keys, and fills the results of those that exist or cannot be read. It adds the records
// that keep their versions to plain, and returns the indexes of the others.
func (c *Coordinator) divideCreates(
	ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result, plain *batchWrite,
) (conditional []int) {
	found := c.readNewestOfAll(ctx, s, ops)
	now := c.Clock.Now()
	reading := max(kv.Reading(now), c.HLC.Last())
	for i := range ops {
		if !answered(found[i].Err) {
			results[i] = kv.Result{Err: notSent(found[i].Err)}
			continue
		}
		old := &found[i].Entry
		e, result, creates := c.evaluator.evaluate(&ops[i], old, ops[i].Version, now)
		switch {
		case !creates:
			results[i] = result
		case c.evaluator.keepsVersion(&ops[i], old, reading):
			c.evaluator.retention.HoldForRestore()
			results[i] = result
			plain.add(i, &e, ops[i].Need)
		default:
			conditional = append(conditional, i)
		}
	}
	return conditional
}

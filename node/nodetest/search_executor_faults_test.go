package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// These faults hit one kind of the executors' operations, as an outage of a few partitions can in a large cluster. In a
// small one, a fault of a node or a link also stops the commits, so the journal never gets ahead of the other writes.

const (
	failingWriteBackFault = "failing write-backs"
	slowWriteBackFault    = "slow write-backs"
)

func isWriteBack(op *kv.Op) bool { return calls(op, "key") || calls(op, "page") }
func isCommit(op *kv.Op) bool    { return calls(op, "commit") }
func isClaim(op *kv.Op) bool     { return claim.Is(&op.Entry) }
func usesSegment(op *kv.Op) bool { return bytes.HasPrefix(op.Key, format.SegmentPrefix) }

// opFault fails or delays some operations of all executors.
type opFault struct {
	kind    string
	matches func(*kv.Op) bool
	// delay is 0 if the operations fail.
	delay time.Duration
	// hitsAnswers says that the operations take effect first.
	hitsAnswers bool
	// sparesHalf exempts half of all keys.
	sparesHalf bool
	// lastHit is nil until the fault has hit a process.
	lastHit atomic.Pointer[process]
}

func (n *nemesis) failWriteBacks(string) repair {
	return n.disturb(&opFault{kind: "write-backs", matches: isWriteBack})
}

func (n *nemesis) slowWriteBacks(string) repair {
	delay := format.Period/2 + within(n.dice, format.Period/2)
	return n.disturb(&opFault{kind: "write-backs", matches: isWriteBack, delay: delay})
}

func (n *nemesis) failStep(string) repair {
	return n.disturb(oneOf(n.dice,
		&opFault{kind: "claims", matches: isClaim},
		&opFault{kind: "segments", matches: usesSegment},
		&opFault{kind: "commits", matches: isCommit},
	))
}

// disturb starts a fault that outlasts the next write-back and the commit after it. It often ends with the crash of an
// executor, because a surviving one would store its cache again, and so hide what its journal lacks.
func (n *nemesis) disturb(f *opFault) repair {
	if !n.plan.usesExecutors() || n.opFault.Load() != nil {
		return notInjected
	}
	f.hitsAnswers = n.dice.IntN(3) == 0
	f.sparesHalf = n.dice.IntN(2) == 0
	n.event("fault: the executors' %s are disturbed: delay=%v, hitsAnswers=%t, sparesHalf=%t", f.kind, f.delay, f.hitsAnswers, f.sparesHalf)
	n.opFault.Store(f)
	n.track(repair{minLength: 2 * format.Period, do: func() {
		n.event("fault: the executors' %s work again", f.kind)
		n.opFault.Store(nil)
		if p := f.lastHit.Load(); p != nil && n.dice.IntN(3) > 0 {
			n.crashBriefly(p.life.name)
		}
	}})
	return repair{}
}

// crashBriefly kills and restarts a node, unless it would lose its store or suffers another fault.
func (n *nemesis) crashBriefly(name string) {
	if !n.opts.Forgetful && slices.Contains(n.healthy(), name) {
		n.crash(name).do()
	}
}

func (f *opFault) hits(op kv.Op) bool {
	spared := f.sparesHalf && kv.Partition(op.Key, 2) == 0
	return f.matches(&op) && !spared
}

// doAllFunc performs operations, and returns one result for each.
type doAllFunc func(context.Context, []kv.Op) []kv.Result

// doAll performs the operations of a process under the fault, which may be nil.
func (f *opFault) doAll(ctx context.Context, p *process, ops []kv.Op, do doAllFunc) []kv.Result {
	if f == nil || !slices.ContainsFunc(ops, f.hits) {
		return do(ctx, ops)
	}
	f.lastHit.Store(p)
	switch {
	case f.delay == 0:
		return f.fail(ctx, ops, do)
	case f.hitsAnswers:
		defer sleep.For(ctx, f.delay)
	default:
		sleep.For(ctx, f.delay)
	}
	return do(ctx, ops)
}

func (f *opFault) fail(ctx context.Context, ops []kv.Op, do doAllFunc) []kv.Result {
	dropped := func(op kv.Op) bool { return f.hits(op) && !f.hitsAnswers }
	answers := do(ctx, slices.DeleteFunc(slices.Clone(ops), dropped))
	results := make([]kv.Result, len(ops))
	for i, op := range ops {
		if !dropped(op) {
			results[i] = answers[0]
			answers = answers[1:]
		}
		if f.hits(op) {
			results[i] = kv.Result{Err: fmt.Errorf("a fault has hit the %s: %w", f.kind, context.DeadlineExceeded)}
		}
	}
	return results
}

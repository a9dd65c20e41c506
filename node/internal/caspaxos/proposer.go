// Package caspaxos runs writes that depend on what their key holds, and makes them linearizable
// (CASPaxos: Rystsov, 2018). A version is its own ballot:
//
//  1. Prepare: a majority promises to store nothing of the key below a new version, and returns
//     what it holds. It omits the value if the proposer has a large one, which is probably current.
//  2. The key's operations are evaluated in order, starting from the newest of these entries.
//  3. Accept: a majority stores the final entry under the promised version.
//
// All keys of a batch share each round, and so its fsync. A key skips step 1 if this proposer has
// just written it (follow.go). Among up to three replicas, an offer merges steps 1 and 3 (offer.go).
// If the local copy suggests that a key will not change, a quorum read replaces both rounds. All I/O
// is behind [Replicas].
package caspaxos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// Replicas is the acceptors of all keys under one ring state. Results are in the order of ops,
// which the implementation may keep. Equal values must stand for the same ring state.
type Replicas interface {
	Offerer
	// Read performs linearizable reads.
	Read(ctx context.Context, ops []kv.Op) []kv.Result
	// PreVote returns an error for each kv.Promise operation that cannot get a quorum, and so would only
	// disturb other proposers. It may return nil if there is none. It does not keep ops.
	PreVote(ctx context.Context, ops []kv.Op) []error
	// Prepare sends kv.Promise operations. One that omits the value may still return it.
	Prepare(ctx context.Context, ops []kv.Op) Promises
	// Accept sends kv.Apply operations. A result's error is kv.ErrConflict if a concurrent write
	// won and no replica stored the entry, and attempt.ErrContended if some may have. With kv.ErrFull
	// and kv.ErrTooLarge, no replica has stored it, and none will.
	Accept(ctx context.Context, ops []kv.Op) []kv.Result
}

// Promises is the outcome of a prepare round, by index of the operation.
type Promises interface {
	// Result returns the newest entry of the replicas that promised. With kv.ErrConflict, the
	// entry's version is the one to exceed.
	Result(ctx context.Context, i int) kv.Result
	// Floor returns the highest eviction floor if Result has treated the key as evicted, or zero.
	Floor(i int) kv.Version
	// Stable reports whether a majority holds that entry, so that later reads will find it.
	Stable(ctx context.Context, i int) bool
	// Withdraw releases promises under which nothing was or will be stored. It does not wait.
	Withdraw(ctx context.Context, which []int)
}

// Config holds a Proposer's collaborators.
type Config struct {
	// Stamp returns a version that was never returned before, higher than above.
	Stamp func(ctx context.Context, above kv.Version) (kv.Version, error)
	// Now returns the time for expiry, in Unix milliseconds.
	Now func() int64
	// Evaluate returns the entry of version v that op makes of old, if it changes the key. It
	// must be pure: it may run several times for one operation.
	Evaluate func(op *kv.Op, old *kv.Entry, v kv.Version, now int64) (next kv.Entry, result kv.Result, changed bool)
	// BackOff waits before a retry, and reports whether to make it. round is the mean duration of the attempts so far.
	BackOff func(ctx context.Context, retries int, round time.Duration) bool
}

// Proposer is safe for concurrent use, but concurrent batches with a key in common force each
// other to retry.
type Proposer struct {
	cfg    Config
	recent recentWrites
}

// New returns a Proposer.
func New(cfg Config) *Proposer { return &Proposer{cfg: cfg} }

// MaxBatch is the most operations that Run takes.
const MaxBatch = 256

// Run performs operations, in order for each key, and fills results. All have the same Need.
// local returns this node's copy of a key, or the zero Entry; it may be stale.
//
// If a write fails after it was sent to replicas, its result holds the version that was sent.
func (p *Proposer) Run(ctx context.Context, replicas Replicas, ops []kv.Op, results []kv.Result, local func(key []byte) kv.Entry) {
	b := p.Begin(ctx, replicas, ops, results, local)
	b.Finish(ctx, b.accept(ctx))
}

// RunUntil is [Proposer.Run], but calls stop before each retry, with the number of retries so far. If that returns
// true, the remaining operations fail with kv.ErrConflict.
func (p *Proposer) RunUntil(
	ctx context.Context, replicas Replicas, ops []kv.Op, results []kv.Result, local func(key []byte) kv.Entry, stop func(retries int) bool,
) {
	b := p.Begin(ctx, replicas, ops, results, local)
	b.stop = stop
	b.Finish(ctx, b.accept(ctx))
}

// Batch is a [Proposer.Run] in progress.
type Batch struct {
	*Proposer
	replicas  Replicas
	need      int
	registers []*register
	began     time.Time // It is when the current attempt began.

	promises Promises    // It is the outcome of the last prepare round.
	prepared []*register // It has that round's registers, in the order of its operations.

	stop func(retries int) bool // It is nil except in RunUntil.
}

// Begin is [Proposer.Run] up to its first accept round, for a caller that adds other writes to that round.
// The caller sends [Batch.Proposals] as [Replicas.Accept] would, and passes the results to [Batch.Finish].
func (p *Proposer) Begin(ctx context.Context, replicas Replicas, ops []kv.Op, results []kv.Result, local func(key []byte) kv.Entry) *Batch {
	b := p.newBatch(replicas, ops, results, local)
	b.read(ctx)
	b.began = time.Now()
	b.offer(ctx)
	b.prepare(ctx)
	return b
}

// newBatch returns a batch whose registers have their first steps.
func (p *Proposer) newBatch(replicas Replicas, ops []kv.Op, results []kv.Result, local func(key []byte) kv.Entry) *Batch {
	b := &Batch{Proposer: p, replicas: replicas, need: ops[0].Need, registers: registersOf(ops, results)}
	for _, r := range b.registers {
		r.setBase(local(r.key))
		b.plan(r)
	}
	return b
}

// Finish takes the results of the first accept round, and retries the keys that have lost to other writers.
func (b *Batch) Finish(ctx context.Context, accepted []kv.Result) {
	var busy time.Duration
	for retries := 0; ; retries++ {
		b.record(ctx, accepted)
		if len(b.at(toPrepare)) == 0 {
			return
		}
		if b.stop != nil && b.stop(retries) {
			return
		}
		busy += time.Since(b.began)
		if !b.cfg.BackOff(ctx, retries, busy/time.Duration(retries+1)) {
			return
		}
		b.began = time.Now()
		b.prepare(ctx)
		accepted = b.accept(ctx)
	}
}

// at returns the registers that wait for a step.
func (b *Batch) at(s step) []*register {
	return slices.DeleteFunc(slices.Clone(b.registers), func(r *register) bool { return r.step != s })
}

// plan chooses a register's first step by the local copy.
func (b *Batch) plan(r *register) {
	r.above = r.base.Version
	r.step = toPrepare
	if r.hasBarrier() {
		return
	}
	if r.hasPlainWrite() { // It must win over every earlier write whose outcome is unknown, so it needs a current time.
		return
	}
	switch {
	case b.recent.follow(r, b.replicas, b.cfg.Now()):
		r.step = toAccept
		if !r.evaluate(&b.cfg) {
			r.step = toRead // only an accept round would prove the local copy current
		}
	case !r.wouldChange(&b.cfg):
		r.step = toRead
	}
}

// read completes the registers whose operations change nothing.
func (b *Batch) read(ctx context.Context) {
	registers := b.at(toRead)
	if len(registers) == 0 {
		return
	}
	ops := make([]kv.Op, len(registers))
	raw := &kv.Condition{Tombstones: true}
	for i, r := range registers {
		ops[i] = opkind.NewRead(r.key, r.needsValue())
		ops[i].If = raw
	}
	for i, found := range b.replicas.Read(ctx, ops) {
		r := registers[i]
		r.base = found.Entry
		switch {
		case found.Err != nil && !errors.Is(found.Err, kv.ErrNotFound):
			r.fail(kv.Result{Err: found.Err})
		case r.wouldChange(&b.cfg):
			r.above = r.base.Version
			r.step = toPrepare
		default:
			r.succeed(found.Receipt)
		}
	}
}

// prepare obtains promises, and evaluates the registers that get them.
func (b *Batch) prepare(ctx context.Context) {
	var registers []*register
	var ops []kv.Op
	for _, r := range b.at(toPrepare) {
		if err := b.newBallot(ctx, r); err != nil {
			r.fail(kv.Result{Err: err})
			continue
		}
		registers = append(registers, r)
		ops = append(ops, r.promise())
	}
	registers, ops = b.preVote(ctx, registers, ops)
	if len(ops) == 0 {
		return
	}
	promises := b.replicas.Prepare(ctx, ops)
	b.promises = promises
	b.prepared = registers
	var unused []int
	for i, r := range registers {
		found := promises.Result(ctx, i)
		r.floor = promises.Floor(i)
		complete := found.Err == nil && r.takePromised(found.Entry)
		switch {
		case found.Err != nil:
			r.fail(kv.Result{Err: found.Err})
			if errors.Is(found.Err, kv.ErrConflict) {
				r.above = found.Entry.Version
				r.step = toPrepare
			}
		case !complete:
			r.fail(kv.Result{Err: kv.ErrConflict})
			r.above = r.ballot
			r.step = toPrepare
		case r.evaluate(&b.cfg):
			r.step = toAccept
		case !r.belowBarrier() && promises.Stable(ctx, i):
			r.succeed(found.Receipt)
		default:
			r.restamp()
			r.step = toAccept
		}
		if r.step != toAccept {
			unused = append(unused, i)
		}
	}
	if len(unused) > 0 {
		promises.Withdraw(ctx, unused)
	}
}

// newBallot begins another attempt of a register.
func (b *Batch) newBallot(ctx context.Context, r *register) error {
	ballot, err := b.cfg.Stamp(ctx, r.lowestBallot())
	if err != nil {
		return err
	}
	r.ballot = ballot
	r.isOffer = false
	b.recent.forget(r) // This ballot's promises would block the successor.
	return nil
}

// preVote fails the registers whose promises cannot get a quorum, and returns the others with their operations.
func (b *Batch) preVote(ctx context.Context, registers []*register, ops []kv.Op) ([]*register, []kv.Op) {
	for i, err := range slices.Backward(b.replicas.PreVote(ctx, ops)) {
		if err != nil {
			registers[i].fail(kv.Result{Err: err})
			registers = slices.Delete(registers, i, i+1)
			ops = slices.Delete(ops, i, i+1)
		}
	}
	return registers, ops
}

// Proposals returns the operations of the next accept round. There may be none.
func (b *Batch) Proposals() []kv.Op {
	registers := b.at(toAccept)
	ops := make([]kv.Op, len(registers))
	for i, r := range registers {
		ops[i] = r.proposal(b.need)
	}
	return ops
}

// accept sends the proposals, and returns their results.
func (b *Batch) accept(ctx context.Context) []kv.Result {
	ops := b.Proposals()
	if len(ops) == 0 {
		return nil
	}
	return b.replicas.Accept(ctx, ops)
}

// record completes the registers whose proposals were accepted or have failed for good.
func (b *Batch) record(ctx context.Context, accepted []kv.Result) {
	registers := b.at(toAccept)
	b.withdrawRefused(ctx, registers, accepted)
	for i, stored := range accepted {
		switch r := registers[i]; {
		case stored.Err == nil:
			r.succeed(stored.Receipt)
			b.recent.remember(r, b.replicas)
		case errors.Is(stored.Err, kv.ErrConflict), !r.changed && errors.Is(stored.Err, attempt.ErrContended):
			r.fail(kv.Result{Receipt: stored.Receipt, Err: kv.ErrConflict})
			r.above = r.ballot
			r.step = toPrepare
		default:
			stored.Entry = kv.Entry{Version: r.ballot}
			r.fail(stored)
		}
	}
}

// withdrawRefused releases the promises of the changes for which no store had space. Each would otherwise
// stay in memory until a rewrite ends it, and that needs space too.
func (b *Batch) withdrawRefused(ctx context.Context, registers []*register, accepted []kv.Result) {
	var unused []int
	for i, r := range registers {
		isRefused := errors.Is(accepted[i].Err, kv.ErrFull) || errors.Is(accepted[i].Err, kv.ErrTooLarge)
		if !isRefused || !r.changed {
			continue
		}
		if at := slices.Index(b.prepared, r); at >= 0 {
			unused = append(unused, at)
		}
	}
	if len(unused) > 0 {
		b.promises.Withdraw(ctx, unused)
	}
}

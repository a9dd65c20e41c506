package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file has steps 2 and 3 of a batch: claiming and validating keys.

// claim reports whether the executor holds claims on all keys that need one, each stored above the version that
// the attempt gives its key, and whether the peeked keys were current.
func (b *batch) claim(ctx context.Context) bool {
	b.divertIfStarving(ctx)
	defer b.dropUnconfirmed()
	var keys, toConfirm []*cache.Key
	var ops []kv.Op
	for _, k := range b.keys {
		if op, needed := b.claimOp(k); needed {
			keys = append(keys, k)
			ops = append(ops, op)
		} else if k.Peeked {
			toConfirm = append(toConfirm, k)
		}
	}
	confirmed := b.startConfirming(ctx, toConfirm)
	if len(ops) == 0 {
		return confirmed()
	}
	b.l.store.Before(StepClaim)
	all := true
	for i, r := range b.l.store.DoAll(ctx, ops) {
		if !b.claimed(keys[i], &ops[i], &r) {
			all = false
		}
	}
	return confirmed() && all
}

// claimOp returns the write that claims a key or renews its claim, if the attempt needs one.
func (b *batch) claimOp(k *cache.Key) (op kv.Op, needed bool) {
	contended := b.contended[string(k.Entry.Key)]
	switch {
	case !k.Claimed() && (k.Next != nil || k.WantClaim || contended):
		b.e.lastClaim++
		id := claim.ID{Epoch: b.epoch, Number: b.journal.Mark(b.e.lastClaim)}
		return k.ClaimOp(id, contended, b.now), true
	case !k.BelowCeiling(), k.WantRenewal && k.Aging(b.began):
		return k.RenewalOp(), true
	}
	return op, false
}

// claimed takes the result of a claimOp, and reports whether the attempt may use the key.
func (b *batch) claimed(k *cache.Key, op *kv.Op, r *kv.Result) bool {
	leftovers := &b.e.sweeper.Leftovers
	switch {
	case k.Claimed():
	case r.Err != nil: // even a failed precondition may answer the repetition of a claim that has succeeded
		leftovers.Doubt(k.Entry.Key)
	default:
		leftovers.Resolve(k.Entry.Key)
		stored, _ := claim.Parse(&op.Entry)
		k.Hold(stored.ID, 0)
		b.confirm(k)
	}
	if r.Err != nil && !errors.Is(r.Err, kv.ErrPrecondition) {
		leftovers.ClaimFailed(r.Err)
		b.fail(k.Entry.Key, fmt.Errorf("claim a key for a transaction: %w", r.Err))
	}
	if !k.Claimed() || storage.ClaimLost(r) {
		b.forget(k)
		return false
	}
	if r.Err != nil {
		return false
	}
	k.Renew(r.Entry.Version, b.now)
	return k.BelowCeiling()
}

// forget drops a key that another writer has changed.
func (b *batch) forget(k *cache.Key) {
	b.invalidated.add(b.cache.Attempt)
	if k.Fetched == b.cache.Batch {
		b.contend(k.Name())
	}
	b.cache.DropKey(k)
	b.e.sessions.Changed(k.Entry.Key)
}

func (b *batch) contend(key string) {
	if b.contended == nil {
		b.contended = map[string]bool{}
	}
	b.contended[key] = true
}

// validate reports whether the attempt may commit. While it validates the keys, it stores the segments of the
// pending commit, which may be nil, and checks that the callers it writes for are still there.
func (b *batch) validate(ctx context.Context, pending *journal.Commit) (valid bool, err error) {
	var beside sync.WaitGroup
	var spillErr error
	wasDeleting := b.e.deletions.pending()
	if pending != nil && pending.Spills() {
		beside.Go(func() { spillErr = pending.Spill(ctx, b.l.store) })
	}
	doubted := b.doubtedOrigins()
	answers := make([]format.Presence, len(doubted))
	for i, s := range doubted {
		member := s.Member
		probe := &format.Reply{Token: s.Token}
		beside.Go(func() { answers[i] = b.e.at.push(ctx, member, s.ID, probe) })
	}
	valid, err = b.validateKeys(ctx, pending == nil)
	beside.Wait()

	for i, s := range doubted {
		if !b.callersPresent(s, answers[i]) {
			valid = false
		}
	}
	switch {
	case spillErr == nil:
		return valid, err
	case wasDeleting && errors.Is(spillErr, kv.ErrFull): // The next attempt gets the space of the old segments.
		b.e.deletions.wait()
	default:
		b.failWriters(spillErr)
	}
	return false, err
}

// validateKeys reports whether the claims that the attempt has used are intact, and its other keys and its ranges unchanged.
// During a recheck, it also looks at the keys that have waiters.
func (b *batch) validateKeys(ctx context.Context, checkEpoch bool) (valid bool, err error) {
	e := b.e
	keys := slices.Clip(b.keys)
	if len(e.backgrounds.locks) > 0 { // a background run has validated the keys that it has frozen
		keys = slices.DeleteFunc(slices.Clone(keys), func(k *cache.Key) bool { return e.backgrounds.excludes(lockFrozen, k.Entry.Key, nil) })
	}
	used := len(keys)
	if e.sessions.Recheck {
		keys = b.appendAwaited(keys)
	}
	ops := versionReads(keys)
	if checkEpoch {
		ops = append(ops, storage.GetOp(format.HeadKey(b.journal)))
	}
	b.l.store.Before(StepValidate)
	awaitRanges := b.startRangeChecks(ctx, keys[:used])
	results := b.l.store.DoAll(ctx, ops)
	valid = awaitRanges()
	if checkEpoch {
		if err := e.journal.Verify(&results[len(keys)]); err != nil {
			return false, err
		}
	}

	for i, k := range keys {
		if err := storage.ReadError(&results[i]); err != nil {
			b.fail(k.Entry.Key, err)
			if i < used {
				valid = false
			}
		} else if !unchanged(k, &results[i]) {
			b.forget(k)
			valid = false
		}
	}
	return valid, nil
}

// versionReads returns the reads of the keys' versions, with capacity for one more operation.
func versionReads(keys []*cache.Key) []kv.Op {
	ops := make([]kv.Op, len(keys), len(keys)+1)
	for i, k := range keys {
		ops[i] = storage.ReadOp(k.Entry.Key)
		opkind.OmitValue(&ops[i])
	}
	return ops
}

// unchanged reports whether a read shows that a key still has its claim, or its version if it has no claim.
func unchanged(k *cache.Key, r *kv.Result) bool {
	if k.Claimed() {
		stored, _ := claim.Parse(&r.Entry)
		return stored.ID == k.Claim()
	}
	return storage.VersionOf(r) == k.Stored
}

// appendAwaited appends the claimed keys that have waiters, unless the attempt has used them. The waiters of
// unclaimed keys will run again, which claims those.
func (b *batch) appendAwaited(keys []*cache.Key) []*cache.Key {
	for name := range b.e.sessions.AwaitedKeys() {
		k := b.cache.Keys[name]
		switch {
		case k == nil || !k.Claimed():
			b.e.sessions.Defer(name)
		case k.Touched != b.cache.Attempt:
			keys = append(keys, k)
		}
	}
	return keys
}

// doubtedOrigins returns the sessions for whose callers the attempt writes, unless those are known to be there.
func (b *batch) doubtedOrigins() []*session.Session {
	var doubted []*session.Session
	for i := range b.outcomes {
		o := &b.outcomes[i]
		s := o.request.Session
		if o.wrote && !o.request.Owner().CallerIsThere() && !slices.Contains(doubted, s) {
			doubted = append(doubted, s)
		}
	}
	return doubted
}

var errUnreachable = format.NotApplied(errors.New("the client's node is unreachable"))

// callersPresent applies an origin's answer, and reports whether the attempt may still commit.
func (b *batch) callersPresent(s *session.Session, p format.Presence) bool {
	stopped := map[uint64]bool{}
	for _, id := range p.Stopped {
		stopped[id] = true
	}
	all := true
	for i := range b.outcomes {
		r := b.outcomes[i].request
		switch {
		case r.Session != s || !b.outcomes[i].wrote:
		case stopped[r.ID]:
			b.e.sessions.Cancel(s, r.ID)
			all = false
		case !p.Alive && r.Owner().Waits():
			s.Unreachable = true
			if r.Step != nil {
				r.Err = errUnreachable
			}
			all = false
		}
	}
	return all
}

// failWriters fails the requests that needed a commit, and postpones the waiters. If a smaller commit could succeed,
// it fails only the larger requests, and the others are in the next attempt.
func (b *batch) failWriters(err error) {
	var writers []*outcome
	largest := 0
	for i := range b.outcomes {
		if o := &b.outcomes[i]; o.wrote && !o.request.Waits() {
			writers = append(writers, o)
			largest = max(largest, o.writtenBytes)
		}
	}
	sparesSmall := errors.Is(err, journal.ErrSegmentsDown)
	for _, o := range writers {
		if !sparesSmall || o.writtenBytes >= largest/2 {
			o.request.Err = journalFailure(err)
		}
	}
	b.e.sessions.Postpone()
}

func journalFailure(err error) error {
	return format.NotApplied(fmt.Errorf("%w: %w", format.ErrSegmentWrite, err))
}

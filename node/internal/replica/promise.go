package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Promises holds this replica's CASPaxos promises: for each key, a version below which it stores no entry. A
// promise ends when the replica holds that version or a newer one. Promises must survive a restart. Otherwise
// an older write could take effect after a condition was evaluated without it.
type Promises struct {
	meta    kv.Metadata   // nil if promises are kept only in memory
	ceiling atomic.Uint64 // the saved ceiling; see promise_store.go

	mu     sync.RWMutex // guards what follows
	byKey  map[string]promise
	number uint64 // counts the promises given

	saving sync.Mutex // held while the store saves; guards what follows
	saved  uint64     // the value of number when the list was last saved
	listed bool       // the saved list may hold promises
	paged  bool       // the saved pages may hold promises; see promise_pages.go

	saveTime time.Duration // how long the last ceiling took to save; also guarded by saving
}

// promise is the promise for one key. version is the promised ballot. under is the outstanding promise that it
// replaced, if any, which applies again after a withdrawal. If the two are equal, the promise cannot be
// withdrawn.
type promise struct {
	version, under kv.Version
	given          time.Time
	opened         time.Time // when this process gave the first of the key's consecutive promises
	single         bool      // saved individually, because the ceiling does not cover it or one that it replaced
	marked         bool      // it is overdue whatever its age; see MarkOverdue
	invited        bool      // it, or one that it replaces, was given while the partition was damaged
}

// terms holds the flags for a new promise. They are described in promise.
type terms struct{ single, invited bool }

// refuse reports whether v is below the version promised for key.
func (p *Promises) refuse(key []byte, v kv.Version) bool { return v.Compare(p.of(key)) < 0 }

// empty reports whether no key has a promise.
func (p *Promises) empty() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return len(p.byKey) == 0
}

// IsOpen reports whether a key has a promise.
func (p *Promises) IsOpen(key []byte) bool { return !p.of(key).IsZero() }

// of returns the version promised for key, or the zero Version if there is no promise.
func (p *Promises) of(key []byte) kv.Version {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.byKey[string(key)].version
}

// give records a promise, which must not be acknowledged until save has returned. Giving the same promise
// again, as happens after peer.ErrLater, only renews it.
func (p *Promises) give(key []byte, v kv.Version, t terms) {
	p.mu.Lock()
	defer p.mu.Unlock()
	made := p.byKey[string(key)]
	if invariant.Enabled && v.Compare(made.version) < 0 {
		invariant.Violated("a promise only rises until it ends or is withdrawn", "%q from %v to %v", key, made.version, v)
	}
	if made.version != v {
		made.under = made.version
		made.version = v
	}
	made.given = time.Now()
	made.single = t.single || made.single
	made.invited = t.invited || made.invited
	if made.opened.IsZero() {
		made.opened = made.given
	}
	p.byKey[string(key)] = made
	p.number++
}

// Withdraw cancels the promise of exactly version v. The proposer must not have written with that ballot, and
// must never do so. Any promise that it replaced applies again, and can no longer be withdrawn.
func (p *Promises) Withdraw(key []byte, v kv.Version) {
	p.mu.Lock()
	defer p.mu.Unlock()
	made, ok := p.byKey[string(key)]
	if !ok || made.version != v || made.under == v {
		return
	}
	if made.under.IsZero() {
		delete(p.byKey, string(key))
		return
	}
	made.version = made.under
	p.byKey[string(key)] = made
}

// dropIfFulfilled removes the promise for key if the stored version, held, is at least as new.
func (p *Promises) dropIfFulfilled(key []byte, held kv.Version) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if made, ok := p.byKey[string(key)]; ok && held.Compare(made.version) >= 0 {
		delete(p.byKey, string(key))
	}
}

// dropIf removes the promises for which isReplaced reports that a promise floor now covers them.
func (p *Promises) dropIf(isReplaced func(key []byte, made promise) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, made := range p.byKey {
		if isReplaced([]byte(key), made) {
			delete(p.byKey, key)
		}
	}
}

// Drop removes the promise for a key that this node no longer replicates.
func (p *Promises) Drop(key []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byKey, string(key))
}

// dropFulfilled removes the promises for keys whose stored version has reached the promised one after an apply.
func (p *Promises) dropFulfilled(entries []kv.Entry, applied []kv.Applied) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range entries {
		made, ok := p.byKey[string(entries[i].Key)]
		if ok && applied[i].Held.Compare(made.version) >= 0 {
			delete(p.byKey, string(entries[i].Key))
		}
	}
}

// Oldest returns the earliest time since which some key has continuously had an outstanding promise. It ignores
// promises loaded at startup, and returns the zero time if there are no others.
func (p *Promises) Oldest() time.Time {
	p.mu.RLock()
	defer p.mu.RUnlock()
	var oldest time.Time
	for _, made := range p.byKey {
		if !made.opened.IsZero() && (oldest.IsZero() || made.opened.Before(oldest)) {
			oldest = made.opened
		}
	}
	return oldest
}

// Overdue returns the keys with outstanding promises from before the given time, whose proposers have
// presumably failed. It also returns the keys marked by MarkOverdue, and clears their marks.
func (p *Promises) Overdue(before time.Time) [][]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	var keys [][]byte
	for key, made := range p.byKey {
		if made.marked || made.given.Before(before) {
			keys = append(keys, []byte(key))
			made.marked = false
			p.byKey[key] = made
		}
	}
	return keys
}

// MarkOverdue makes the next call of Overdue return a key, if it has a promise then. A renewal does not
// clear the mark, because it may come from another replica's failed attempt to settle the same promise.
func (p *Promises) MarkOverdue(key []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if made, ok := p.byKey[string(key)]; ok {
		made.marked = true
		p.byKey[string(key)] = made
	}
}

// withdraw cancels promises. The results double as a pre-vote: they have an error if this replica would reject
// a prepare request from the sender.
func (r *Replica) withdraw(ctx context.Context, ring uint64, ops []kv.Op, results []kv.Result) {
	s := r.keeper.State()
	for i := range ops {
		r.Promises.Withdraw(ops[i].Key, ops[i].Version)
		switch {
		case s.RefusesWrite(ring):
			results[i] = kv.Result{Err: Stale(r.name, s)}
		case r.isInvited(&ops[i]):
			results[i] = kv.Result{}
		default:
			results[i] = kv.Result{Err: r.gate.CheckKey(ctx, ops[i].Key)}
		}
	}
}

// promise handles the CASPaxos prepare phase. For each operation, it promises to reject older versions, and
// returns the stored entry. An operation fails if a higher version was promised, or if the stored version is at
// least as high. Its result then has the conflicting version. room limits the values; see peer.Call.Room.
func (r *Replica) promise(ctx context.Context, ring uint64, ops []kv.Op, results []kv.Result, room int) {
	gets := make([]kv.Op, 0, len(ops))
	// These are the arguments for Promises.save.
	covered := uint64(0)
	single := false
	r.latch.exclusive(keyHashes(ops), func() {
		s := r.keeper.State()
		for i := range ops {
			op := &ops[i]
			results[i] = r.mayPromise(ctx, s, ring, op)
			if results[i].Err != nil {
				continue
			}
			cover := r.coveredByCeiling(s, op)
			single = single || !cover
			if cover {
				covered = max(covered, op.Version.Time)
			}
			r.Promises.give(op.Key, op.Version, terms{single: !cover, invited: r.isInvited(op)})
			gets = append(gets, opkind.NewRead(op.Key, opkind.WantsValue(op)))
		}
	})
	if len(gets) == 0 {
		return
	}
	held := make([]kv.Result, len(gets))
	err := r.Promises.save(ctx, covered, single)
	if err == nil && single {
		err = r.noteFarBallots(ctx, ops)
	}
	if err != nil {
		kv.FailAll(held, err)
	} else {
		if invariant.Enabled {
			r.checkCovered(covered)
		}
		r.readMarked(ctx, gets, held, room) // An operation that exceeds room is retried, which renews its promise.
	}
	for i := range ops {
		if results[i].Err == nil {
			results[i] = r.promised(&ops[i], &held[0])
			held = held[1:]
		}
	}
}

// mayPromise returns a result with an error if a promise cannot be given. The key's latch is held.
func (r *Replica) mayPromise(ctx context.Context, s *topology.State, ring uint64, op *kv.Op) kv.Result {
	damaged := r.gate.CheckKey(ctx, op.Key)
	switch made := r.Promises.of(op.Key); {
	case s.RefusesWrite(ring):
		return kv.Result{Err: Stale(r.name, s)}
	case damaged != nil:
		return kv.Result{Err: damaged}
	case op.Version.Time <= r.Threshold(op.Key):
		return admission.Encode(admission.BelowThreshold, r.name, &op.Entry, &admission.Bounds{Threshold: r.Threshold(op.Key)})
	case op.Version.Compare(made) < 0:
		return kv.Result{Entry: kv.Entry{Key: op.Key, Version: made}, Err: admission.PromisedError(r.name, op.Key)}
	case r.belowFloor(op):
		return admission.Encode(admission.BelowFloor, r.name, &op.Entry, &admission.Bounds{Floor: r.floorOf(op.Key)})
	}
	return kv.Result{}
}

// promised builds the response to a prepare request from held, the result of reading its key.
func (r *Replica) promised(op *kv.Op, held *kv.Result) kv.Result {
	if errors.Is(held.Err, kv.ErrNotFound) {
		held = &kv.Result{Entry: kv.Entry{Version: held.Entry.Version}, Receipt: held.Receipt} // the eviction floor, if any
	}
	if v := held.Entry.Version; held.Err == nil && v.Compare(op.Version) >= 0 {
		r.Promises.dropIfFulfilled(op.Key, v)
		return kv.Result{Entry: kv.Entry{Key: op.Key, Version: v}, Err: admission.PromisedError(r.name, op.Key)}
	}
	return *held
}

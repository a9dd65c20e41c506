package coordinator

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/replica"
)

// evaluator computes the entry and the result of a write from its key's current entry. It does no I/O, and
// all write paths share it. It is safe for concurrent use.
type evaluator struct {
	id        uint64 // this node's storage ID
	functions map[string]kv.Func
	maxValue  func() int
	replica   *replica.Replica
	retention *retention.Policy
	levels    interface{ Enabled(feature.Level) bool }
	logger    hclog.Logger
	gate      claim.Gate
}

// lacksFunction reports whether op is an Update with a function that this node does not have.
func (ev *evaluator) lacksFunction(op *kv.Op) bool {
	return op.Verb == kv.Update && ev.functions[op.Change.Func] == nil
}

// decide gives a write a version from the clock reading next, and evaluates it. old and err are the result
// of reading its key. It returns the entry to apply, unless do is false.
func (ev *evaluator) decide(op *kv.Op, old *kv.Entry, err error, next uint64, now int64) (e kv.Entry, result kv.Result, do bool) {
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return kv.Entry{}, kv.Result{Err: unbegun(err)}, false
	}
	switch lowest := max(old.Version.Time, ev.replica.PromiseFloor()); {
	case ev.restores(op, old, next):
		ev.retention.HoldForRestore()
		return ev.evaluate(op, old, op.Version, now)
	case opkind.Of(op) == opkind.Create && lowest >= next: // just above a recent deletion or restart, and below any later write
		next = lowest + 1 + rand.Uint64N(1<<10)
	}
	v := ev.versionAbove(next, old.Version)
	if !attempt.Allows(op, v) {
		return kv.Entry{}, kv.Result{Err: attempt.ErrExpired}, false
	}
	return ev.evaluate(op, old, v, now)
}

// restores reports whether a record from a backup may keep its version. Replicas see it as a delayed write,
// so the key must have no entry, not even a purged one. It must also be below next, so that new writes win.
func (ev *evaluator) restores(op *kv.Op, old *kv.Entry, next uint64) bool {
	return opkind.Of(op) == opkind.Create && old.Version.IsZero() && ev.replica.PurgedBelow(op.Key) < op.Version.Time && op.Version.Time < next
}

// evaluate is decide for a write that has its version.
func (ev *evaluator) evaluate(op *kv.Op, old *kv.Entry, v kv.Version, now int64) (e kv.Entry, result kv.Result, do bool) {
	old, err := ev.gate.Admit(op, old, now)
	if err != nil {
		return kv.Entry{}, kv.Result{Err: err}, false
	}
	if op.If != nil && (!op.If.Holds(old, now) || ev.mayBePurged(op, old)) {
		return kv.Entry{}, kv.Result{Entry: reported(*old, now), Err: kv.ErrPrecondition}, false
	}
	result.Existed = !old.Version.IsZero() && old.Live(now)
	if at := opkind.Unreported(old, now); at != 0 && ev.levels.Enabled(feature.Notifications) {
		result.Expired = at
	}
	switch e = (kv.Entry{Key: op.Key, Deleted: true}); {
	case op.Verb == kv.Update:
		return ev.update(op, old, v, result, now)
	case op.Verb != kv.Delete:
		e = op.Entry
	case opkind.IsReap(op) && result.Expired == 0:
		result.Entry = reported(*old, now)
		return kv.Entry{}, result, false
	case opkind.IsReap(op):
		e.Expires = opkind.Reaped
	}
	e.Version = v
	result.Entry = e
	result.Entry.Value = nil
	return e, result, true
}

// versionAbove returns the version for the clock reading next, or a higher one if old is not below that.
// Callers let the clock observe old first, so that only a wrong clock's versions need the jump.
func (ev *evaluator) versionAbove(next uint64, old kv.Version) kv.Version {
	if old.Time >= next {
		// The random offset keeps two writes on top of the same entry from getting the same version.
		next = old.Time + 1 + rand.Uint64N(maxJump)
	}
	return kv.Version{Time: next, Node: ev.id}
}

// maxJump bounds that jump, in clock readings: a quarter of a second.
const maxJump = 1 << 24

// reported returns an unchanged entry as a result shows it: without its value, and as absent once expired.
func reported(e kv.Entry, now int64) kv.Entry {
	if e.Expired(now) {
		return kv.Entry{}
	}
	e.Value = nil
	return e
}

// update runs op's function on old and returns the entry to write. The caller sets result.Existed.
// do is false if the function failed or changed nothing.
func (ev *evaluator) update(op *kv.Op, old *kv.Entry, v kv.Version, result kv.Result, now int64) (e kv.Entry, _ kv.Result, do bool) {
	var held *kv.Entry
	if result.Existed {
		held = old
	}
	next, answer, err := callFunc(ev.functions[op.Change.Func], op.Change, held, now, ev.logger)
	// A value from the time of a higher limit may stay as large as it is.
	if err == nil && next != nil && (held == nil || len(next.Value) > len(held.Value)) {
		if limit := ev.maxValue(); limit > 0 && len(next.Value) > limit && !claim.Essential(next) {
			err = fmt.Errorf("%w: the value would have %d bytes, the limit is %d", kv.ErrTooLarge, len(next.Value), limit)
		}
	}
	if err != nil {
		return kv.Entry{}, kv.Result{Err: err}, false
	}
	if next == held {
		result.Entry, result.Expired = reported(*old, now), 0
		result.Entry.Value = answer
		return kv.Entry{}, result, false
	}
	e = kv.Entry{Key: op.Key, Version: v, Deleted: next == nil || next.Deleted && claim.Is(old)}
	if next != nil {
		e.Value, e.ContentType, e.Expires = next.Value, next.ContentType, next.Expires
		if op.Expires != 0 && !claim.Is(next) {
			e.Expires = op.Expires
		}
	}
	result.Entry = e
	result.Entry.Value = answer
	return e, result, true
}

// callFunc turns a function's panic into the failure of its operation.
func callFunc(f kv.Func, c *kv.Change, old *kv.Entry, now int64, logger hclog.Logger) (next *kv.Entry, answer []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			logger.Error("update function panicked", "function", c.Func, "panic", cause, "stack", string(debug.Stack()))
			err = fmt.Errorf("internal error in function %q; the key is unchanged", c.Func)
		}
	}()
	return f(old, c.Args, now)
}

// mayBePurged reports whether e is missing, and a write since op's kv.Condition.Since may have been
// purged or evicted. Call it after reading e.
func (ev *evaluator) mayBePurged(op *kv.Op, e *kv.Entry) bool {
	return !e.Version.Written() && opkind.SeesTombstones(op) && op.If.Since != 0 && ev.purgedBelow(op.Key) > kv.Reading(op.If.Since)
}

// purgedBelow returns the Version.Time below which a key's writes may have left no entry.
func (ev *evaluator) purgedBelow(key []byte) uint64 {
	return max(ev.replica.PurgedBelow(key), ev.replica.Floor(key).Time+1)
}

package caspaxos

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// step is what a register waits for.
type step int

const (
	toRead step = iota
	toPrepare
	toAccept
	finished
)

// register is one key of a batch.
type register struct {
	key      []byte // a copy: slow replicas are still sent it after Run has returned
	requests []request
	step     step

	above   kv.Version // the highest version known of the key
	floor   kv.Version // see Promises.Floor
	ballot  kv.Version
	follows int      // how many ballots in a row, up to this one, needed no prepare round
	base    kv.Entry // what the key holds; zero for nothing
	large   kv.Entry // a copy whose value the replicas need not send again, or zero
	next    kv.Entry // what it is to hold
	changed bool     // next is more than base restamped

	isOffer     bool   // only the proposer's own replica has promised the ballot
	purgedBelow uint64 // see opkind.Offer
}

// request is an operation and the place for its result.
type request struct {
	*kv.Op
	result *kv.Result
}

// registersOf groups operations by key.
func registersOf(ops []kv.Op, results []kv.Result) []*register {
	var all []*register
	byKey := make(map[string]*register, len(ops))
	for i := range ops {
		r := byKey[string(ops[i].Key)]
		if r == nil {
			r = &register{key: bytes.Clone(ops[i].Key)}
			byKey[string(r.key)] = r
			all = append(all, r)
		}
		r.requests = append(r.requests, request{&ops[i], &results[i]})
	}
	return all
}

func (r *register) needsValue() bool {
	return slices.ContainsFunc(r.requests, func(q request) bool { return q.Verb == kv.Update })
}

func (r *register) hasBarrier() bool {
	return slices.ContainsFunc(r.requests, func(q request) bool { return q.Verb == kv.Barrier })
}

func (r *register) hasPlainWrite() bool {
	return slices.ContainsFunc(r.requests, func(q request) bool { return opkind.Of(q.Op).Plain() })
}

// belowBarrier reports whether a barrier needs a new version of the key. A flush's tombstone cannot
// serve as one, because it is in no replica's log.
func (r *register) belowBarrier() bool {
	return slices.ContainsFunc(r.requests, func(q request) bool {
		return q.Verb == kv.Barrier && (q.Version.IsZero() || !r.base.Version.Written() || r.base.Version.Compare(q.Version) < 0)
	})
}

// lowestBallot returns the version that the next ballot must exceed.
func (r *register) lowestBallot() kv.Version {
	lowest := r.above
	for _, q := range r.requests {
		if q.Verb == kv.Barrier && q.Version.Compare(lowest) > 0 {
			lowest = q.Version
		}
	}
	return lowest
}

// wouldChange reports whether any operation would change base. If none would, it fills the results.
func (r *register) wouldChange(cfg *Config) (changed bool) {
	now := cfg.Now()
	for _, q := range r.requests {
		_, *q.result, changed = cfg.Evaluate(q.Op, &r.base, kv.Version{}, now)
		if changed {
			break
		}
	}
	return changed
}

// setBase records what the key holds, with its value.
func (r *register) setBase(e kv.Entry) {
	r.base = e
	r.large = kv.Entry{}
	if len(e.Value) >= timelimit.LargeTransfer {
		r.large = e
	}
}

// promise returns the operation that prepares the ballot.
func (r *register) promise() kv.Op {
	op := kv.Op{Verb: kv.Promise, Entry: kv.Entry{Key: r.key, Version: r.ballot}}
	if !r.large.Version.IsZero() {
		opkind.OmitValue(&op)
	}
	return op
}

// takePromised makes the newest entry of a prepare round the base, and reports whether its value is known.
// If it is not, the next promise asks for it.
func (r *register) takePromised(e kv.Entry) (known bool) {
	omitted := !r.large.Version.IsZero() && !e.Version.IsZero() && !e.Deleted && len(e.Value) == 0
	if omitted && e.Version != r.large.Version {
		r.large = kv.Entry{}
		return false
	}
	if omitted {
		e.Value = r.large.Value
	}
	r.setBase(e)
	return true
}

// evaluate runs the operations on base, fills next and the results, and reports whether the key
// changes. Each change gets a version of its own, so that no ETag stands for two values. The last
// gets the ballot; the others are just below it, and are never stored.
func (r *register) evaluate(cfg *Config) bool {
	r.next = r.base
	r.changed = false
	version := kv.Version{Time: r.ballot.Time, Node: r.ballot.Node - MaxBatch}
	now := cfg.Now()
	for _, q := range r.requests {
		switch {
		case q.Verb == kv.Barrier:
			*q.result = kv.Result{}
		case !attempt.Allows(q.Op, r.ballot):
			*q.result = kv.Result{Err: attempt.ErrExpired}
		default:
			version.Node++
			next, result, changed := cfg.Evaluate(q.Op, &r.next, version, now)
			*q.result = result
			if changed {
				r.next = next
				r.changed = true
			}
		}
	}
	if r.changed {
		r.stampNext()
	}
	return r.changed
}

// restamp makes next the unchanged content of the key under the ballot.
func (r *register) restamp() {
	r.next.Deleted = r.next.Deleted || r.next.Version.IsZero()
	r.stampNext()
}

// stampNext gives the ballot to next, and to the results that refer to it.
func (r *register) stampNext() {
	for _, q := range r.requests {
		if v := &q.result.Entry.Version; *v == r.next.Version && !v.IsZero() {
			*v = r.ballot
		}
	}
	r.next.Version = r.ballot
}

// proposal returns the operation that stores next, with its trace.
func (r *register) proposal(need int) kv.Op {
	op := kv.Op{Verb: kv.Apply, Entry: r.next}
	op.Key = r.key
	op.Value = bytes.Clone(op.Value)
	base := cmp.Or(r.base.Version, r.floor)
	if !r.changed {
		op.Tag = attempt.NewTrace(attempt.Restamp, base)
		return op
	}
	if r.isOffer {
		opkind.MakeOffer(&op, opkind.Offer{Base: r.base.Version, BaseIsDead: r.base.Deleted, PurgedBelow: r.purgedBelow})
	}
	op.Need = need
	op.Tag = attempt.NewTrace(attempt.Derived, base)
	for _, q := range r.requests {
		op.Tag = attempt.AppendOutcome(op.Tag, q.Op, q.result)
	}
	return op
}

func (r *register) succeed(receipt kv.Receipt) {
	r.step = finished
	for _, q := range r.requests {
		q.result.Receipt = receipt
		if q.Verb == kv.Barrier {
			q.result.Entry.Version = r.next.Version
		}
	}
}

func (r *register) fail(with kv.Result) {
	r.step = finished
	for _, q := range r.requests {
		*q.result = with
	}
}

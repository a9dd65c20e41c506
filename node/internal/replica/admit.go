package replica

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
)

// admitter decides which entries of a batch may be stored, using [admission.Admit]. The caller must hold the latch
// for their keys.
type admitter struct {
	r *Replica
	// purpose is combined with each operation's own purpose.
	purpose admission.Purpose
	// promised is true if any of the keys may have a Paxos promise.
	promised bool
	// late is true if any entry may be below a GC threshold. The caller must then also read-lock
	// thresholds.dropping.
	late bool
}

// admit adds the entries that may be stored to admitted, in their order, and sets the results of the others.
func (a admitter) admit(ctx context.Context, ops []kv.Op, results []kv.Result, admitted *applying) {
	var reads []*kv.Result // It stays nil unless a decision needs the store.
	for i := range ops {
		op := &ops[i]
		var bounds admission.Bounds
		outcome := a.decide(op, admission.Held{}, &bounds)
		if outcome == admission.NeedsRead {
			if reads == nil {
				reads = make([]*kv.Result, len(ops))
			}
			if reads[i] == nil {
				a.readAhead(ctx, ops[i:], reads[i:])
			}
			outcome = a.decide(op, a.held(op.Key, reads[i]), &bounds)
		}
		switch outcome {
		case admission.Admitted:
			admitted.at = append(admitted.at, i)
			admitted.entries = append(admitted.entries, op.Entry)
		case admission.Failed:
			results[i] = kv.Result{Err: reads[i].Err}
		default:
			results[i] = admission.Encode(outcome, a.r.name, &op.Entry, &bounds)
		}
	}
}

// decide fills b with the key's promise, flush time, promise floor and GC threshold, and calls [admission.Admit].
// It skips looking up bounds that are known to be below the entry's version.
func (a admitter) decide(op *kv.Op, held admission.Held, b *admission.Bounds) admission.Outcome {
	r := a.r
	if a.promised {
		b.Promise = r.Promises.of(op.Key)
	}
	b.Flush = r.flushes.times.Load().tombstone(op.Key).Time
	if op.Version.Time < r.PromiseFloor() {
		b.Floor = r.floorOf(op.Key)
	}
	if a.late {
		partition := kv.Partition(op.Key, r.partitions)
		b.Threshold = r.thresholds.of(partition)
		b.Mark = r.marks.of[partition].active.Load()
	}
	return admission.Admit(&op.Entry, held, b, a.purpose|admission.PurposeOf(op))
}

// readAhead reads the stored version of the first operation's key into reads. To save calls to the store, it also
// reads the keys of later operations whose decisions will need them.
func (a admitter) readAhead(ctx context.Context, ops []kv.Op, reads []*kv.Result) {
	var gets []kv.Op
	var at []int
	for i := range ops {
		if i == 0 || a.decide(&ops[i], admission.Held{}, new(admission.Bounds)) == admission.NeedsRead {
			gets = append(gets, opkind.NewRead(ops[i].Key, false))
			at = append(at, i)
		}
	}
	found := make([]kv.Result, len(gets))
	a.r.Read(ctx, gets, found, 0)
	for i := range found {
		reads[at[i]] = &found[i]
	}
}

// held classifies the result of reading a key.
func (a admitter) held(key []byte, read *kv.Result) admission.Held {
	e := &read.Entry
	switch {
	case errors.Is(read.Err, kv.ErrNotFound):
		return admission.Held{State: admission.Absent, Version: a.r.Floor(key)}
	case read.Err != nil:
		return admission.Held{State: admission.Unreadable}
	case e.Live(a.r.clock.Now()):
		return admission.Held{State: admission.Live, Version: e.Version}
	case Missing(e):
		return admission.Held{State: admission.Cleared, Version: e.Version}
	}
	return admission.Held{State: admission.Dead, Version: e.Version}
}

package admission

import (
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// Replicas express the outcome of a kv.Apply by the error and the version of its result:
//
//	outcome         error           Version.Time    Version.Node
//	Stored          none            the entry's     the entry's
//	Superseded      none            a newer one's   a newer one's
//	Evicted         none            eviction floor  see evict.Floor
//	Flushed         none            flush time      0
//	Collected       none            mark            0
//	Promised        kv.ErrConflict  0               0
//	BelowThreshold  kv.ErrConflict  GC threshold    0
//	BelowFloor      kv.ErrConflict  promise floor   1

// PurposeOf returns the purpose of a kv.Apply. [Transfer] is never sent, because a node pulls its own partitions.
func PurposeOf(op *kv.Op) Purpose {
	p := Repair
	if len(op.Tag) > 0 && !opkind.IsRepair(op) {
		p = Write
	}
	switch string(op.Tag) {
	case attempt.Chosen:
		p |= Chosen
	case attempt.Recovered:
		p |= Recovered
	}
	return p
}

// Encode returns the named replica's result for an entry that a bound has stopped. It panics for other outcomes,
// whose results come from the store.
func Encode(o Outcome, replica string, e *kv.Entry, b *Bounds) kv.Result {
	switch o {
	case Flushed:
		flush := kv.Version{Time: b.Flush}
		return kv.Result{Entry: kv.Entry{Key: e.Key, Version: flush}, Existed: flush != e.Version}
	case Collected:
		return kv.Result{Entry: kv.Entry{Key: e.Key, Version: kv.Version{Time: b.Mark}}, Existed: true}
	case Promised:
		return kv.Result{Err: PromisedError(replica, e.Key)}
	case BelowThreshold:
		return kv.Result{
			Entry: kv.Entry{Key: e.Key, Version: kv.Version{Time: b.Threshold}},
			Err:   fmt.Errorf("%s rejected a delayed write of %q that is older than the GC threshold: %w", replica, e.Key, kv.ErrConflict),
		}
	case BelowFloor:
		return kv.Result{
			Entry: kv.Entry{Key: e.Key, Version: kv.Version{Time: b.Floor, Node: 1}},
			Err:   fmt.Errorf("%s may have promised %q to a newer write before it restarted: %w", replica, e.Key, kv.ErrConflict),
		}
	}
	panic("admission: no bound causes the outcome: " + o.String())
}

// PromisedError returns the error of a replica that has promised a key to a newer write.
func PromisedError(replica string, key []byte) error {
	return fmt.Errorf("%s has promised %q to a newer write: %w", replica, key, kv.ErrConflict)
}

// Decode returns the outcome in the result of a kv.Apply that has offered a version. The protocol does not
// distinguish Collected from Flushed, so it returns Flushed for both.
func Decode(offered kv.Version, result *kv.Result) Outcome {
	v := result.Entry.Version
	if result.Err != nil {
		return decodeError(result.Err, v)
	}
	switch {
	case v == offered:
		return Stored
	case evict.IsFloor(v):
		return Evicted
	case !v.Written():
		return Flushed
	}
	return Superseded
}

func decodeError(err error, bound kv.Version) Outcome {
	switch {
	case !errors.Is(err, kv.ErrConflict):
		return Failed
	case bound.IsZero():
		return Promised
	case !bound.Written():
		return BelowThreshold
	}
	return BelowFloor
}

// Predict returns what a replica that uses marks would do with a version below its GC threshold, given the result
// of reading the key there.
func Predict(offered kv.Version, read *kv.Result) Outcome {
	switch {
	case read.Err != nil && !errors.Is(read.Err, kv.ErrNotFound):
		return Failed
	case read.Entry.Version.Compare(offered) < 0:
		return BelowThreshold
	}
	return Decode(offered, &kv.Result{Entry: read.Entry})
}

package txn

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A claim stores its key's old value again, which a plain write does not. So a request whose operations could also run in
// turn has a CopyLimit, and is refused if it would copy too much. Only its cost depends on these rules:
//
//  1. The size of a value shows only once it is read. So a fetch for such a request stops early if it meets large values.
//  2. The refusal names the keys with large values. If those are frequent, it also names the keys that were not read.
//  3. If the batch cannot fetch any more for the request, the refusal names those in any case.

const (
	// largeValue is the size from which copying a value costs more than a turn.
	largeValue = 16 << 10
	// frequentLarge is the number of keys among which one large value is frequent.
	frequentLarge = 16
	// limitedReadBytes is what a limited fetch may read beyond largeValue for each key.
	limitedReadBytes = 256 << 10
)

// checkCopyLimit returns a LargeValuesError if a request must not run, or must not continue. mayMiss says whether a
// shared fetch can follow.
func (b *batch) checkCopyLimit(r *session.Request, mayMiss bool) error {
	limit := &r.CopyLimit
	if r.Step != nil { // Its background run has passed the check.
		return nil
	}
	var large, unread []int
	bytes := 0
	for i, key := range limit.Keys {
		if k := b.cache.Keys[key.Name]; k != nil && wouldCopy(k, key.Written) {
			large = append(large, i)
			bytes += len(k.Entry.Value)
		} else if b.isUnread(key) {
			unread = append(unread, i)
		}
	}
	exceeded := bytes > limit.Bytes
	frequent := len(large)*frequentLarge >= len(limit.Keys)-len(unread)
	mayFetch := !b.exhausted() && (mayMiss || !b.cutReads)
	if !exceeded && (mayFetch || len(unread) == 0) {
		return nil
	}
	b.dropRefused(limit, large)
	if exceeded && !frequent {
		return LargeValuesError(large)
	}
	return LargeValuesError(slices.Concat(large, unread))
}

// wouldCopy reports whether writing some bytes to a key needs a new claim, and that is much larger than the write.
func wouldCopy(k *cache.Key, written int) bool {
	hasClaim := k.State() == cache.Held || k.Next != nil
	return !hasClaim && len(k.Entry.Value) > largeValue+2*written
}

func (b *batch) isUnread(key LimitedKey) bool {
	return b.cache.Keys[key.Name] == nil && b.failed[key.Name] == nil
}

// dropRefused drops the large values that plain writes are about to replace. They would cause further refusals.
func (b *batch) dropRefused(limit *CopyLimit, large []int) {
	for _, i := range large {
		if k := b.cache.Keys[limit.Keys[i].Name]; k != nil && !k.Claimed() && k.Touched != b.cache.Attempt {
			b.cache.DropKey(k)
		}
	}
}

// needsSizes reports whether rule 1 applies to the fetch for a turn.
func (b *batch) needsSizes(t turn) bool {
	return t.request.Step == nil && slices.ContainsFunc(t.request.CopyLimit.Keys, b.isUnread)
}

// limitedReads leaves reads undone, with peer.ErrLater, if the others have returned large values.
type limitedReads struct {
	storage.Node
	// cut is set once it has done so.
	cut atomic.Bool
}

func (n *limitedReads) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	limit := limitedReadBytes + len(ops)*largeValue
	h := work.HolderOf(ctx)
	callerLimits := h != nil && h.MaxRead != 0
	if callerLimits {
		limit = min(limit, h.MaxRead)
	}
	results := n.Node.DoAll(work.WithHolder(ctx, &work.Holder{MaxRead: limit}), ops)
	if !slices.ContainsFunc(results, func(r kv.Result) bool { return errors.Is(r.Err, peer.ErrLater) }) {
		return results
	}
	if slices.ContainsFunc(results, func(r kv.Result) bool { return len(r.Entry.Value) > largeValue }) {
		n.cut.Store(true)
		return results
	}
	if callerLimits {
		return results
	}
	return n.Node.DoAll(ctx, ops) // A limit also defers reads whose replicas disagree.
}

package txn

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file reads several keys atomically without an executor. It reads all keys, and then all their versions. If no
// key is claimed or has changed, the values existed together between the two rounds.
//
// The reads of a pipeline need only take effect in order. So a read that follows no other needs no second round, and the
// reads before the first changed key are final. Package readmodel checks all this.

// ReadStored is the first round, or a part of it. It performs Gets without asking an executor about claims, and gives
// missing keys a version too. The replies are fit for clients only after [Layer.ValidateReads] or
// [Layer.ValidateOrder].
func (l *Layer) ReadStored(ctx context.Context, ops []kv.Op) []node.Reply {
	reads := make([]kv.Op, len(ops))
	readInFull := keysReadInFull(ops)
	for i := range ops {
		reads[i] = storage.ReadOp(ops[i].Key)
		if !opkind.WantsValue(&ops[i]) && !readInFull[string(ops[i].Key)] {
			opkind.OmitValue(&reads[i])
		}
	}
	replies := make([]node.Reply, len(ops))
	for i, r := range l.node.DoAll(ctx, reads) {
		replies[i].Result = r
	}
	return replies
}

// keysReadInFull returns the keys whose values are wanted, or nil if no operation can do without its value. The node
// would need another round to read such a key's version separately.
func keysReadInFull(ops []kv.Op) map[string]bool {
	if !slices.ContainsFunc(ops, func(op kv.Op) bool { return !opkind.WantsValue(&op) }) {
		return nil
	}
	keys := map[string]bool{}
	for i := range ops {
		if opkind.WantsValue(&ops[i]) {
			keys[string(ops[i].Key)] = true
		}
	}
	return keys
}

// ValidateReads is the second round. It reports whether the successful replies of ReadStored form a snapshot. If so,
// it has converted them to what clients see. A reply whose key cannot be read again gets that error.
func (l *Layer) ValidateReads(ctx context.Context, ops []kv.Op, replies []node.Reply) bool {
	if countUsable(ops, replies) < len(ops) {
		return false
	}
	sample := 0
	if len(ops) > maxKeys { // If many keys are changing, a sample shows that sooner.
		sample = len(ops) / 8
	}
	if l.countUnchanged(ctx, ops[:sample], replies[:sample], nil) < sample {
		return false
	}
	return l.countUnchanged(ctx, ops[sample:], replies[sample:], nil) == len(ops)-sample
}

// ValidateOrder is the second round for reads that need not form a snapshot. It returns how many of the first replies
// are final. leads marks the reads that need not follow any other.
func (l *Layer) ValidateOrder(ctx context.Context, ops []kv.Op, replies []node.Reply, leads []bool) int {
	usable := countUsable(ops, replies)
	return l.countUnchanged(ctx, ops[:usable], replies[:usable], leads)
}

// countUsable returns the number of replies before the first one that only an executor can give.
func countUsable(ops []kv.Op, replies []node.Reply) int {
	for i := range replies {
		visible := replies[i].Entry
		claim.Unwrap(&visible)
		if origin.ReadNeedsExecutor(&ops[i], &visible) {
			return i
		}
	}
	return len(replies)
}

// countUnchanged reads the versions of keys again, except for those that skip marks, which may be nil. It returns the
// number of replies before the first one whose key has changed.
func (l *Layer) countUnchanged(ctx context.Context, ops []kv.Op, replies []node.Reply, skip []bool) int {
	validates := func(i int) bool { return (skip == nil || !skip[i]) && storage.ReadError(&replies[i].Result) == nil }
	reads := make([]kv.Op, 0, len(ops))
	for i := range ops {
		if validates(i) {
			read := storage.ReadOp(ops[i].Key)
			opkind.OmitValue(&read)
			reads = append(reads, read)
		}
	}
	var seconds []kv.Result
	if len(reads) > 0 {
		seconds = l.node.DoAll(ctx, reads)
	}
	for i := range replies {
		first := &replies[i].Result
		if validates(i) {
			second := &seconds[0]
			seconds = seconds[1:]
			if storage.ReadError(second) != nil {
				*first = *second
			} else if !sameState(first, second) {
				return i
			}
		}
		claim.Unwrap(&first.Entry)
	}
	return len(replies)
}

// sameState reports whether a key was unchanged between two reads. A key that expires keeps its version.
func sameState(first, second *kv.Result) bool {
	return first.Entry.Version == second.Entry.Version && (first.Err == nil) == (second.Err == nil)
}

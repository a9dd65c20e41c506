package txn

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/txn/storage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// This file reads several keys atomically without an executor. It reads all keys, and then all their versions. If no
// key is claimed or has changed, the values existed together between the two rounds. Package readmodel checks this.

// ReadStored is the first round, or a part of it. It performs Gets without asking an executor about claims, and gives
// missing keys a version too. The replies are fit for clients only after [Layer.ValidateReads].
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
	if slices.ContainsFunc(replies, func(r node.Reply) bool { return claim.Is(&r.Entry) }) {
		return false
	}
	sample := 0
	if len(ops) > maxKeys { // If many keys are changing, a sample shows that sooner.
		sample = len(ops) / 8
	}
	return l.validateReads(ctx, ops[:sample], replies[:sample]) && l.validateReads(ctx, ops[sample:], replies[sample:])
}

// validateReads is ValidateReads for some replies without claims.
func (l *Layer) validateReads(ctx context.Context, ops []kv.Op, replies []node.Reply) bool {
	reads := make([]kv.Op, 0, len(ops))
	firsts := make([]*kv.Result, 0, len(ops))
	for i := range replies {
		first := &replies[i].Result
		if storage.ReadError(first) == nil {
			read := storage.ReadOp(ops[i].Key)
			opkind.OmitValue(&read)
			reads = append(reads, read)
			firsts = append(firsts, first)
		}
	}
	if len(reads) == 0 {
		return true
	}
	seconds := l.node.DoAll(ctx, reads)
	for i, first := range firsts {
		switch second := &seconds[i]; {
		case storage.ReadError(second) != nil:
			*first = *second
		case !sameState(first, second):
			return false
		default:
			claim.Unwrap(&first.Entry)
		}
	}
	return true
}

// sameState reports whether a key was unchanged between two reads. A key that expires keeps its version.
func sameState(first, second *kv.Result) bool {
	return first.Entry.Version == second.Entry.Version && (first.Err == nil) == (second.Err == nil)
}

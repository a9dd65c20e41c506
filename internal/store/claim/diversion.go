package claim

import (
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// A diversion makes a key's coordinator leave all writes of the key to the executor for a time, without storing
// anything. It is a contended claim whose condition never holds, with the time in place of Seq.

// The limits on the duration of a diversion.
const (
	MinDiversion = time.Second
	MaxDiversion = 10 * time.Second
)

// Diversions returns the diversions of some keys. Each fails with kv.ErrPrecondition once it is in effect.
func Diversions(keys []string, d time.Duration) []kv.Op {
	c := Claim{Seq: uint64(d.Milliseconds()), Contended: true}
	never := &kv.Condition{Matches: true, MatchAny: true, NoneMatchAny: true}
	op := kv.Op{Verb: kv.Put, Entry: c.Stored(), If: never}
	ops := make([]kv.Op, len(keys))
	for i, key := range keys {
		op.Key = []byte(key)
		ops[i] = op
	}
	return ops
}

// IsDiversion reports whether an operation is from [Diversions]. Its result does not depend on the key's entry.
func IsDiversion(op *kv.Op) bool {
	neverHolds := op.If != nil && op.If.MatchAny && op.If.NoneMatchAny
	return neverHolds && isContended(op.ContentType)
}

// divertedMillis returns for how long the Put of a contended claim diverts its key's writes.
func divertedMillis(op *kv.Op) int64 {
	if !IsDiversion(op) {
		return afterContention
	}
	c, _ := Parse(&op.Entry)
	return min(max(int64(c.Seq), MinDiversion.Milliseconds()), MaxDiversion.Milliseconds())
}

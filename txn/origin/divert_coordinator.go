package origin

import (
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// ErrOutgrown is returned by the bounded variant of a function to leave its operation to the executor.
var ErrOutgrown = errors.New("the operation needs the transaction executor")

// outgrown is what a coordinator sends in place of a function's answer if a collection no longer fits inline, or
// if the function needs more memory than a coordinator has for it.
const outgrown = "\x00outgrown"

// InlineOnly returns a function for a key's coordinator that leaves large collections to the executor. bounded,
// unless it is nil, is a variant that fails with ErrOutgrown instead of using much memory.
func (d *Diverter) InlineOnly(unbounded, bounded kv.Func) kv.Func {
	return func(old *kv.Entry, args [][]byte, now int64) (next *kv.Entry, answer []byte, err error) {
		if old != nil && collection.TreeOf(old) != 0 {
			return nil, nil, claim.ErrClaimed
		}
		enabled := d.enabled()
		if enabled && bounded != nil {
			next, answer, err = bounded(old, args, now)
			if err == nil && !d.mayMake(len(answer), madeBytes(old, next, args)) {
				err = ErrOutgrown
			}
		} else {
			next, answer, err = unbounded(old, args, now)
		}
		needsPages := err == nil && enabled && d.needsPages(old, next, args)
		if needsPages || errors.Is(err, ErrOutgrown) {
			return reserve(old), []byte(outgrown), nil
		}
		return next, answer, err
	}
}

// needsPages reports whether a change makes an inline collection too large, or is too costly for one.
func (d *Diverter) needsPages(old, next *kv.Entry, args [][]byte) bool {
	if next == nil || next == old {
		return false
	}
	return d.cfg.Inline.Exceeded(next) || d.cfg.Inline.Costly(old, next, format.ListBytes(args))
}

// reserve returns a claim on an unchanged key that waits for any executor. A mere refusal would let the next
// command of a pipeline overtake this one.
func reserve(old *kv.Entry) *kv.Entry {
	unchanged := claim.Claim{Entry: kv.Entry{Deleted: true}}
	if old != nil {
		unchanged.Entry = *old
	}
	return new(unchanged.Stored())
}

// mayMake limits the rate at which a coordinator makes much from little: large answers, and values that
// grow by more than their arguments. Many can be made at once, and no lease covers them. The executor
// makes any further ones, and any value that grows by more than a chunk: a rate does not limit how many of
// those are waiting for a slow store or replica.
func (d *Diverter) mayMake(answer, growth int) bool {
	if growth > storage.ChunkBytes {
		return false
	}
	bytes := answer + growth
	return bytes <= work.Free/2 || d.made.AllowN(time.Now(), bytes)
}

func madeBytes(old, next *kv.Entry, args [][]byte) int {
	if next == nil {
		return 0
	}
	made := len(next.Value) - format.ListBytes(args)
	if old != nil {
		made -= len(old.Value)
	}
	return max(0, made)
}

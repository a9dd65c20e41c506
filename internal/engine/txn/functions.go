package txn

import (
	"bytes"
	"encoding/binary"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// These functions run at a key's coordinator, and are part of the peer protocol. All can be repeated,
// and a deposed executor can run any of them late without harm.
const (
	// fenceFunction takes the epoch to replace and the new executor's name. It answers with the new
	// head, which shows the old unclean flag.
	fenceFunction = claim.FunctionPrefix + "fence"
	// commitFunction takes the next head, and the seq before it if that is not the preceding number.
	commitFunction = claim.FunctionPrefix + "commit"
	// keyFunction takes a claim's content type and value, and a third argument to release it. That is empty, or
	// the journal to hand the key to. It rewrites even an unchanged claim, and answers with claimLost if the key has no such claim.
	keyFunction = claim.FunctionPrefix + "key"
	// pageFunction takes a seq, and the page unless that is deleted.
	pageFunction = claim.FunctionPrefix + "page"

	errFenced    = kv.Refusal("another executor has the journal")
	errArguments = kv.Refusal("malformed arguments of a transaction function")
)

// verdict is an outcome that a coordinator sends in place of a function's answer.
type verdict string

const (
	noVerdict verdict = ""
	claimLost verdict = "lost"
	// outgrown means that a collection no longer fits inline, or that the function needs more memory than a
	// coordinator has for it.
	outgrown verdict = "\x00outgrown"
)

func verdictOf(r *kv.Result) verdict {
	for _, v := range [...]verdict{claimLost, outgrown} {
		if string(r.Entry.Value) == string(v) {
			return v
		}
	}
	return noVerdict
}

// Functions returns the functions for node.Config: those of the layer, and Config.Functions, which
// now leave large collections to the executor.
func (l *Layer) Functions() map[string]kv.Func {
	all := map[string]kv.Func{fenceFunction: fenceHead, commitFunction: commitHead, keyFunction: writeKey, pageFunction: writePage, registryFunction: updateRegistry}
	for name, f := range l.cfg.Functions {
		all[name] = l.inlineOnly(f, l.cfg.Bounded[name])
	}
	return all
}

func (l *Layer) inlineOnly(unbounded, bounded kv.Func) kv.Func {
	return func(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
		if old != nil && collection.TreeOf(old) != 0 {
			return nil, nil, claim.ErrClaimed
		}
		f, enabled := unbounded, l.node.Enabled(false) == nil
		if enabled && bounded != nil {
			f = bounded
		}
		next, answer, err := f(old, args, now)
		if err == nil && enabled && bounded != nil && !l.mayMake(len(answer), madeBytes(old, next, args)) {
			err = ErrOutgrown
		}
		changed := err == nil && next != nil && next != old && enabled
		if !errors.Is(err, ErrOutgrown) && (!changed || !l.cfg.Inline.Exceeded(next) && !l.cfg.Inline.Costly(old, next, argBytes(args))) {
			return next, answer, err
		}
		// A mere refusal would let the next command of a pipeline overtake this one.
		unchanged := claim.Claim{Entry: kv.Entry{Deleted: true}}
		if old != nil {
			unchanged.Entry = *old
		}
		return new(unchanged.Stored()), []byte(outgrown), nil
	}
}

// mayMake limits the rate at which a coordinator makes much from little: large answers, and values that
// grow by more than their arguments. Many can be made at once, and no lease covers them. The executor
// makes any further ones, and any value that grows by more than a chunk: a rate does not limit how many of
// those are waiting for a slow store or replica.
func (l *Layer) mayMake(answer, growth int) bool {
	if growth > chunkBytes {
		return false
	}
	bytes := answer + growth
	return bytes <= work.Free/2 || l.made.AllowN(time.Now(), bytes)
}

func madeBytes(old, next *kv.Entry, args [][]byte) int {
	if next == nil {
		return 0
	}
	made := len(next.Value) - argBytes(args)
	if old != nil {
		made -= len(old.Value)
	}
	return max(0, made)
}

func storedHead(old *kv.Entry) (head, error) {
	if old == nil {
		return head{}, nil
	}
	h, err := decodeHead(old.Value)
	if err != nil {
		return h, kv.Refusal(err.Error())
	}
	return h, nil
}

func fenceHead(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
	h, err := storedHead(old)
	if err != nil {
		return nil, nil, err
	}
	d := Decode(bytes.Join(args, nil))
	if d.Uint() != h.epoch {
		return nil, nil, errFenced
	}
	h.epoch = max(h.seq+1, uint64(now)<<20)
	h.seq, h.executor = h.epoch, d.Text()
	if old == nil {
		h.lastWrite = h.epoch // a head may have been lost, so no earlier snapshot can continue
	}
	answer := h.encode()
	h.unclean = true
	return &kv.Entry{Value: h.encode(), ContentType: claim.Internal}, answer, nil
}

func commitHead(old *kv.Entry, args [][]byte, _ int64) (*kv.Entry, []byte, error) {
	if len(args) == 0 {
		return nil, nil, errArguments
	}
	h, err := storedHead(old)
	next, nextErr := decodeHead(args[0])
	previous := next.seq - 1
	if len(args) > 1 {
		previous = Decode(args[1]).Uint()
	}
	switch {
	case err != nil:
		return nil, nil, err
	case nextErr != nil:
		return nil, nil, errArguments
	case old == nil, h.epoch != next.epoch, h.seq < previous:
		return nil, nil, errFenced
	case h.seq >= next.seq:
		return old, nil, nil
	}
	return &kv.Entry{Value: args[0], ContentType: claim.Internal}, nil, nil
}

func writeKey(old *kv.Entry, args [][]byte, _ int64) (*kv.Entry, []byte, error) {
	if len(args) < 2 {
		return nil, nil, errArguments
	}
	stored := &kv.Entry{ContentType: string(args[0]), Value: args[1]}
	next, ok := claim.Parse(stored)
	if !ok {
		return nil, nil, errArguments
	}
	var current claim.Claim
	if old != nil {
		current, _ = claim.Parse(old)
	}
	switch {
	case current.ID != next.ID:
		return old, []byte(claimLost), nil
	case current.Seq > next.Seq:
		return old, nil, nil
	case len(args) > 2 && len(args[2]) > 0:
		handed := claim.Claim{ID: claim.ID{Number: Decode(args[2]).journal().Mark(1)}, Entry: next.Entry}
		return new(handed.Stored()), nil, nil
	case len(args) > 2:
		return claim.Released(&next.Entry), nil, nil
	}
	return stored, nil, nil
}

func writePage(old *kv.Entry, args [][]byte, _ int64) (*kv.Entry, []byte, error) {
	switch {
	case len(args) == 0 || len(args[0]) != seqBytes:
		return nil, nil, errArguments
	case old != nil && len(old.Value) >= seqBytes && binary.BigEndian.Uint64(old.Value) >= binary.BigEndian.Uint64(args[0]):
		return old, nil, nil
	case len(args) == 1:
		return nil, nil, nil
	}
	return &kv.Entry{Value: bytes.Join(args, nil), ContentType: claim.Internal}, nil, nil
}

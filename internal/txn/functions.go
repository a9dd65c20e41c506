package txn

import (
	"bytes"
	"encoding/binary"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
)

// These functions run at a key's coordinator, and are part of the peer protocol. All can be repeated,
// and a deposed executor can run any of them late without harm.
const (
	// fenceFunction takes the epoch to replace and the new executor's name. It answers with the new
	// head, which shows the old unclean flag.
	fenceFunction = claim.FunctionPrefix + "fence"
	// commitFunction takes the next head.
	commitFunction = claim.FunctionPrefix + "commit"
	// keyFunction takes a claim's content type and value, and a third argument to release it. It
	// rewrites even an unchanged claim, and answers with answerLost if the key has no such claim.
	keyFunction = claim.FunctionPrefix + "key"
	// pageFunction takes a seq, and the page unless that is deleted.
	pageFunction = claim.FunctionPrefix + "page"

	answerLost = "lost"
	// answerOutgrown replaces the answer of a function whose collection no longer fits inline.
	answerOutgrown = "\x00outgrown"

	errFenced    = kv.Refusal("another executor has the journal")
	errArguments = kv.Refusal("malformed arguments of a transaction function")
)

// Functions returns the functions for node.Config: those of the layer, and Config.Functions, which
// now leave large collections to the executor.
func (l *Layer) Functions() map[string]kv.Func {
	all := map[string]kv.Func{fenceFunction: fenceHead, commitFunction: commitHead, keyFunction: writeKey, pageFunction: writePage}
	for name, f := range l.cfg.Functions {
		all[name] = l.inlineOnly(f)
	}
	return all
}

func (l *Layer) inlineOnly(f kv.Func) kv.Func {
	return func(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
		if old != nil && collection.TreeOf(old) != 0 {
			return nil, nil, claim.ErrClaimed
		}
		next, answer, err := f(old, args, now)
		if err != nil || next == nil || next == old || !l.cfg.Inline.Exceeded(next) || l.node.Enabled(false) != nil {
			return next, answer, err
		}
		// A mere refusal would let the next command of a pipeline overtake this one.
		unchanged := claim.Claim{Entry: kv.Entry{Deleted: true}}
		if old != nil {
			unchanged.Entry = *old
		}
		return new(unchanged.Stored()), []byte(answerOutgrown), nil
	}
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
	if len(args) != 1 {
		return nil, nil, errArguments
	}
	h, err := storedHead(old)
	next, nextErr := decodeHead(args[0])
	switch {
	case err != nil:
		return nil, nil, err
	case nextErr != nil:
		return nil, nil, errArguments
	case old == nil, h.epoch != next.epoch, h.seq+1 < next.seq:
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
		return old, []byte(answerLost), nil
	case current.Seq > next.Seq:
		return old, nil, nil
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

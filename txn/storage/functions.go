package storage

import (
	"bytes"
	"encoding/binary"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// These functions run at a key's coordinator. Their names and arguments are part of the peer protocol.
const (
	// fenceFunction takes the epoch to replace and the new executor's name. It answers with the new
	// head, which shows the old Unclean flag.
	fenceFunction = claim.FunctionPrefix + "fence"
	// commitFunction takes the next head, and the seq before it if that is not the preceding number.
	commitFunction = claim.FunctionPrefix + "commit"
	// keyFunction takes a claim's content type and value, and a third argument to release it. That is empty, or
	// the journal to hand the key to. It rewrites even an unchanged claim, and answers with claimLost if the key
	// no longer has the claim.
	keyFunction = claim.KeyFunction
	// pageFunction takes a seq, and the page unless that is deleted.
	pageFunction = claim.FunctionPrefix + "page"
	// registryFunction takes a RegistryAction and its operand, and answers with the new registry.
	registryFunction = claim.FunctionPrefix + "registry"
)

const (
	errFenced    = kv.Refusal("another executor has the journal")
	errArguments = kv.Refusal("malformed arguments of a transaction function")

	claimLost = "lost"
)

// Functions returns the functions that every node needs, by name.
func Functions() map[string]kv.Func {
	return map[string]kv.Func{
		fenceFunction:    fenceHead,
		commitFunction:   commitHead,
		keyFunction:      writeKey,
		pageFunction:     writePage,
		registryFunction: updateRegistry,
	}
}

func update(key []byte, function string, args ...[]byte) kv.Op {
	return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: key}, Change: &kv.Change{Func: function, Args: args}}
}

// FenceOp returns the write that raises a journal's epoch and names a new executor. It is refused unless the head
// still has the epoch to replace.
func FenceOp(j claim.Journal, replaced uint64, executor string) kv.Op {
	var arg format.Encoder
	arg.Uint(replaced)
	arg.Text(executor)
	return update(format.HeadKey(j), fenceFunction, arg)
}

func storedHead(old *kv.Entry) (format.Head, error) {
	if old == nil {
		return format.Head{}, nil
	}
	h, err := format.DecodeHead(old.Value)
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
	d := format.Decode(bytes.Join(args, nil))
	if replaced := d.Uint(); replaced != h.Epoch {
		return nil, nil, errFenced
	}
	h.Epoch = max(h.Seq+1, uint64(now)<<20)
	h.Seq = h.Epoch
	h.Executor = d.Text()
	if old == nil {
		h.LastWrite = h.Epoch // a head may have been lost, so no earlier snapshot can continue
	}
	answer := h.Encode()
	h.Unclean = true
	return &kv.Entry{Value: h.Encode(), ContentType: claim.Internal}, answer, nil
}

// CommitOp returns the write that replaces a journal's head. It is refused unless the stored head has the same
// epoch, and includes the commit with the seq previous.
func CommitOp(j claim.Journal, next *format.Head, previous uint64) kv.Op {
	if next.Seq > previous+1 {
		return update(format.HeadKey(j), commitFunction, next.Encode(), binary.AppendUvarint(nil, previous))
	}
	return update(format.HeadKey(j), commitFunction, next.Encode())
}

func commitHead(old *kv.Entry, args [][]byte, _ int64) (*kv.Entry, []byte, error) {
	if len(args) == 0 {
		return nil, nil, errArguments
	}
	h, err := storedHead(old)
	if err != nil {
		return nil, nil, err
	}
	next, err := format.DecodeHead(args[0])
	if err != nil {
		return nil, nil, errArguments
	}
	previous := next.Seq - 1
	if len(args) > 1 {
		previous = format.Decode(args[1]).Uint()
	}
	switch {
	case old == nil, h.Epoch != next.Epoch, h.Seq < previous:
		return nil, nil, errFenced
	case h.Seq >= next.Seq: // this is a repetition
		return old, nil, nil
	}
	return &kv.Entry{Value: args[0], ContentType: claim.Internal}, nil, nil
}

// RewriteOp returns the write that stores a claimed key's state, and keeps the claim.
func RewriteOp(c *claim.Claim) kv.Op {
	stored := c.Stored()
	return update(stored.Key, keyFunction, []byte(stored.ContentType), stored.Value)
}

// ReleaseOp returns the write that stores a claimed key's state, and removes the claim.
func ReleaseOp(c *claim.Claim) kv.Op {
	stored := c.Stored()
	return update(stored.Key, keyFunction, []byte(stored.ContentType), stored.Value, nil)
}

// HandOffOp is like ReleaseOp, but leaves a claim that waits for another journal.
func HandOffOp(c *claim.Claim, to claim.Journal) kv.Op {
	stored := c.Stored()
	return update(stored.Key, keyFunction, []byte(stored.ContentType), stored.Value, []byte{byte(to)})
}

// ClaimLost reports whether one of those three writes has found that the key no longer has the claim.
func ClaimLost(r *kv.Result) bool { return string(r.Entry.Value) == claimLost }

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
	case current.Seq > next.Seq: // this write is late
		return old, nil, nil
	case len(args) == 2:
		return stored, nil, nil
	case len(args[2]) == 0:
		return claim.Released(&next.Entry), nil, nil
	}
	receiver := format.Decode(args[2]).Journal()
	handed := claim.Claim{ID: claim.ID{Number: receiver.Mark(1)}, Entry: next.Entry}
	return new(handed.Stored()), nil, nil
}

// PageOp returns the write that stores or deletes a page, unless the store has it from the commit seq or a later one.
func PageOp(page *kv.Entry, seq uint64) kv.Op {
	encodedSeq := binary.BigEndian.AppendUint64(nil, seq)
	if page.Deleted {
		return update(page.Key, pageFunction, encodedSeq)
	}
	return update(page.Key, pageFunction, encodedSeq, page.Value)
}

func writePage(old *kv.Entry, args [][]byte, _ int64) (*kv.Entry, []byte, error) {
	if len(args) == 0 || len(args[0]) != format.SeqBytes {
		return nil, nil, errArguments
	}
	if old != nil {
		if stored, _, ok := format.SplitStoredPage(old.Value); ok && stored >= binary.BigEndian.Uint64(args[0]) {
			return old, nil, nil
		}
	}
	if len(args) == 1 {
		return nil, nil, nil
	}
	return &kv.Entry{Value: bytes.Join(args, nil), ContentType: claim.Internal}, nil, nil
}

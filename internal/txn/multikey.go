package txn

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/txn/format"
	"github.com/thunderdb/thunderdb/internal/txn/origin"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// This file runs plain operations on several keys as one transaction, for commands such as MSET. Each operation is
// three arguments of format.MultiKeyProgram: its kind, its key and its value. The answer has the results in order.

// The kinds of operations. They are part of the peer protocol.
const (
	multiGet    = "g"
	multiExists = "e"
	multiSet    = "s"
	multiDelete = "d"
)

const (
	argsPerOperation = 3
	// maxReplacedBytes limits the values that the writes replace or delete, because a claim rewrites its key's value.
	maxReplacedBytes = 32 << 20
)

// MultiKeyRequest returns the request that performs Gets, Deletes, and Puts of plain strings without a TTL, in order
// and atomically. It ignores their conditions.
func MultiKeyRequest(ops []kv.Op) Request {
	var groups Groups
	readOnly := true
	args := make([][]byte, 0, argsPerOperation*len(ops))
	for i := range ops {
		op := &ops[i]
		readOnly = readOnly && !op.Verb.IsWrite()
		groups.Add(format.GroupOfStored(op.Key))
		args = append(args, []byte(multiKindOf(op)), op.Key, op.Value)
	}
	return Request{
		Program:  format.MultiKeyProgram,
		Args:     args,
		Keys:     len(ops),
		Group:    groups.Common(),
		Detour:   origin.Substitute,
		ReadOnly: readOnly,
	}
}

func multiKindOf(op *kv.Op) string {
	switch {
	case op.Verb == kv.Put:
		return multiSet
	case op.Verb == kv.Delete:
		return multiDelete
	case opkind.WantsValue(op):
		return multiGet
	}
	return multiExists
}

// MultiKeyReplies decodes the answer to a MultiKeyRequest. The replies refer to the answer.
func MultiKeyReplies(ops []kv.Op, answer Answer) []node.Reply {
	d := answer.Decode()
	replies := make([]node.Reply, len(ops))
	for i := range ops {
		replies[i].Result = d.OpResult(&ops[i], kv.Receipt{})
	}
	return replies
}

// Evicts reports whether this node's store evicts keys when it is full.
func (l *Layer) Evicts() bool { return l.cfg.Lossy || l.node.Evicting() != nil }

// CountRequests adds operations that have just run atomically to the node's statistics of client requests.
func (l *Layer) CountRequests(ops int, began time.Time) { l.node.CountRequests(ops, began) }

var errReplacesTooMuch = format.TooLarge("it replaces more than %d MiB", maxReplacedBytes>>20)

// runMultiKey is format.MultiKeyProgram.
func runMultiKey(tx *Tx, args [][]byte) ([]byte, error) {
	if len(args)%argsPerOperation != 0 {
		return nil, format.ErrMalformed
	}
	for i := 0; i < len(args); i += argsPerOperation {
		tx.Prefetch(args[i+1])
	}
	var results format.Rope
	replaced := 0
	for ; len(args) > 0 && tx.err == nil; args = args[argsPerOperation:] {
		key := args[1]
		old := tx.Get(key)
		var r kv.Result
		switch kind := string(args[0]); kind {
		case multiGet, multiExists:
			r = resultOfRead(old, kind == multiGet)
		case multiSet:
			r = tx.Perform(&kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: args[2]}})
		case multiDelete:
			// An expired entry becomes a tombstone even if the key is missing. Like that of a plain delete, it
			// outranks an earlier write that has failed and may still be on one replica.
			r = tx.Perform(&kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Expires: 1}})
		default:
			return nil, format.ErrMalformed
		}
		if r.Existed && old != nil {
			replaced += len(old.Value)
		}
		if replaced > maxReplacedBytes {
			return nil, errReplacesTooMuch
		}
		if tx.Use(work.Reply, results.Len()+len(r.Entry.Value)) == nil {
			results.OpResult(&r)
		}
	}
	return tx.Return(results.Answer()), nil
}

// resultOfRead returns the result for an entry, or for nil. Unlike [Tx.Perform], it does not depend on the version of a
// missing key, so tombstone collection causes no conflict in a background run.
func resultOfRead(e *kv.Entry, withValue bool) kv.Result {
	switch {
	case e == nil:
		return kv.Result{Err: kv.ErrNotFound}
	case withValue:
		return kv.Result{Entry: *e}
	}
	return kv.Result{Entry: described(e)}
}

package txn

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file runs operations on several keys as one transaction, for commands such as MSET and for pipelines. Each
// operation is three arguments of format.MultiKeyProgram: its kind, its key and its operand. The answer has the results
// in order. An operation that fails, such as an INCR of a text, does not affect the others.

// The kinds of operations. They are part of the peer protocol.
const (
	multiGet    = "g"
	multiExists = "e"
	multiSet    = "s" // Its operand is a string that does not expire.
	multiDelete = "d"
	multiOther  = "o" // Its operand is the encoded operation.
)

// GroupKeys is the number of operations up to which a request runs in a batch even if the executor is busy.
const GroupKeys = 512

const (
	argsPerOperation = 3
	// maxDeletedBytes limits the values that a request deletes. A claim rewrites its key's value, so deleting
	// them would first need that much more space.
	maxDeletedBytes = 32 << 20
)

// MultiKeyRequest returns the request that performs the operations of Redis commands in order and atomically.
// It ignores the conditions of Deletes.
func MultiKeyRequest(ops []kv.Op) Request {
	var groups Groups
	readOnly := true
	args := make([][]byte, 0, argsPerOperation*len(ops))
	for i := range ops {
		op := &ops[i]
		readOnly = readOnly && !op.Verb.IsWrite()
		groups.Add(format.GroupOfStored(op.Key))
		kind := multiKindOf(op)
		operand := op.Value
		if kind == multiOther {
			var encoded Encoder
			encoded.Op(op)
			operand = encoded
		}
		args = append(args, []byte(kind), op.Key, operand)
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
	case op.Verb == kv.Delete:
		return multiDelete
	case op.Change != nil, op.Expires != 0, op.ContentType != "":
		return multiOther
	case op.Verb == kv.Put:
		return multiSet
	case opkind.WantsValue(op):
		return multiGet
	}
	return multiExists
}

// OperandBytes returns the size of an operation's value and arguments.
func OperandBytes(op *kv.Op) int { return len(op.Value) + storage.ChangeBytes(op.Change) }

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

// NearlyFull reports whether transactions could take this node's store into its reserve, which plain writes leave alone.
func (l *Layer) NearlyFull() bool {
	free, total := l.node.Room()
	return int(free) < journal.Margin(int(total)) && !l.Evicts()
}

// Lossy reports whether the store can drop any entry unnoticed, as Memcached does.
func (l *Layer) Lossy() bool { return l.cfg.Lossy }

// Immediate reports whether plain operations wait for no replica and no disk, and so are far quicker than transactions.
func (l *Layer) Immediate() bool { return l.node.Immediate() }

// SingleMember reports whether the cluster has only one member.
func (l *Layer) SingleMember() bool {
	r := l.node.Ring()
	return r != nil && len(r.Members()) == 1
}

// CountRequests adds operations that have just run atomically to the node's statistics of client requests.
func (l *Layer) CountRequests(ops int, began time.Time) { l.node.CountRequests(ops, began) }

var errDeletesTooMuch = format.TooLarge("it deletes more than %d MiB", maxDeletedBytes>>20)

// isDeletion reports whether a request is a DEL or UNLINK. Their operations never share a request with others.
func isDeletion(r *format.Request) bool {
	return r.Program == format.MultiKeyProgram && len(r.Args) > 0 && string(r.Args[0]) == multiDelete
}

// runMultiKey is format.MultiKeyProgram.
func runMultiKey(tx *Tx, args [][]byte) ([]byte, error) {
	if len(args)%argsPerOperation != 0 {
		return nil, format.ErrMalformed
	}
	for i := 0; i < len(args); i += argsPerOperation {
		tx.Prefetch(args[i+1])
	}
	var results format.Rope
	deleted := 0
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
			if old != nil {
				deleted += len(old.Value)
			}
			// An expired entry becomes a tombstone even if the key is missing. Like that of a plain delete, it
			// outranks an earlier write that has failed and may still be on one replica.
			r = tx.Perform(&kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Expires: 1}})
		case multiOther:
			var err error
			r, err = tx.performNext(key, Decode(args[2]), results.Len())
			if err != nil {
				return nil, err
			}
		default:
			return nil, format.ErrMalformed
		}
		if deleted > maxDeletedBytes {
			return nil, errDeletesTooMuch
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

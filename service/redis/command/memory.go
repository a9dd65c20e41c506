package command

import (
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// A short request can ask for a huge reply, so handlers reserve their memory before they use it. Where
// that comes from depends on where they run: the executor and the client's node take it from the node's
// pool. A key's coordinator holds locks and cannot wait, so it leaves large work to the executor.

const (
	// elementBytes is roughly the memory that an element takes once it is decoded and in a reply.
	elementBytes = 160
	// minReserved is the temporary memory from which a command uses Keyspace.Reserve.
	minReserved = 64 << 10
)

// limit is a [work.Meter] with fixed limits.
type limit struct {
	bytes, reply int
	err          error // for exceeding them
	usage        work.Usage
	exceeded     bool
}

// coordinatorLimit applies at a key's coordinator, beside what the key and the request have.
var coordinatorLimit = limit{bytes: 256 << 10, reply: 256 << 10, err: txn.ErrOutgrown}

const errTooMany = resp.Error("ERR the command needs more than 256 MiB of memory, or 48 MiB for its reply; ask for fewer elements")

// defaultLimit applies to a handler that neither runs at a key's coordinator nor has the node's pool.
var defaultLimit = limit{bytes: 256 << 20, reply: 48 << 20, err: errTooMany}

// beside returns the limit for a function of an entry and arguments.
func (l limit) beside(old *kv.Entry, args [][]byte) limit {
	const copies = 8 // a script's string is in a reply, in Lua and in the next value, and not always once
	size := len(valueOf(old))
	for _, arg := range args {
		size += len(arg)
	}
	l.bytes += copies * size
	l.reply += size
	return l
}

func (l *limit) Use(k work.Kind, bytes int) error {
	total := l.usage.Raise(k, bytes)
	replyTooLarge := k == work.Reply && bytes > l.reply
	if total > l.bytes || replyTooLarge {
		l.exceeded = true
		return l.err
	}
	return nil
}

func (*limit) Yield() (time.Duration, error) { return 0, nil }

// reserve asks for the memory of decoded elements, plus extra bytes.
func reserve(ks Keyspace, elements, extra int64) error {
	const most = 1 << 40 // avoids an overflow
	if size := min(elements, most)*elementBytes + extra; size >= minReserved {
		return ks.Reserve(int(size))
	}
	return nil
}

// ReturnsData reports whether the result of an operation may be as large as a value.
func ReturnsData(op *kv.Op) bool {
	if op.Verb != kv.Update {
		return op.Verb == kv.Get
	}
	switch strings.TrimPrefix(op.Change.Func, "redis ") {
	case "exec", "script", "getdel", "getex", "hgetdel", "hgetex", "getset", "lpop", "rpop", "lmpop", "lmove", "rpoplpush", "blpop", "brpop", "blmpop", "blmove",
		"brpoplpush", "spop", "zpopmin", "zpopmax", "zmpop", "bzpopmin", "bzpopmax", "bzmpop", "xreadgroup", "xclaim", "xautoclaim":
		return true
	case "set":
		return slices.ContainsFunc(op.Change.Args, func(arg []byte) bool { return isOption(arg, "GET") })
	}
	return false
}

// UsesWholeValue reports whether a command replaces, deletes, returns or keeps its key's value as a whole. If that is large,
// a transaction only adds copies. In contrast, it saves copies for the commands that change a part of a value.
func (c *Command) UsesWholeValue() bool { return usesWholeValue(c.Name) }

// UsesWholeValue is [Command.UsesWholeValue] for the operation of a write.
func UsesWholeValue(op *kv.Op) bool {
	return op.Verb != kv.Update || usesWholeValue(strings.TrimPrefix(op.Change.Func, "redis "))
}

func usesWholeValue(name string) bool {
	switch name {
	case "set", "setex", "psetex", "setnx", "mset", "getset", "restore", "del", "unlink", "getdel", "delifeq",
		"get", "getex", "expire", "pexpire", "expireat", "pexpireat", "persist":
		return true
	}
	return false
}

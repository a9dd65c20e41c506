package service

import (
	"errors"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// A transaction stores the old value of each key that it writes once more, in the key's claim. So pipelined commands that
// could also run in turn limit what it may copy, and the executor tells them which keys have large values.

const (
	// maxCopiedBytes is about as expensive to copy as one more transaction.
	maxCopiedBytes = 128 << 10
	// maxGroupCopiedBytes applies to a group of atomic commands. Those copy as much one by one, but each has its own timeout.
	maxGroupCopiedBytes = 4 << 20
)

// copyLimit is a txn.CopyLimit whose keys belong to the commands of a pipeline.
type copyLimit struct {
	txn.CopyLimit
	// commands has the index of each key's command.
	commands []int
}

func newCopyLimit(bytes int) *copyLimit { return &copyLimit{CopyLimit: txn.CopyLimit{Bytes: bytes}} }

func (l *copyLimit) add(command int, stored []byte, written int) {
	l.Keys = append(l.Keys, txn.LimitedKey{Name: string(stored), Written: written})
	l.commands = append(l.commands, command)
}

// limitOperations returns the limit for writes, each of which counts as a command.
func limitOperations(ops []kv.Op, bytes int) *copyLimit {
	l := newCopyLimit(bytes)
	for i := range ops {
		if op := &ops[i]; op.Verb.IsWrite() && command.UsesWholeValue(op) {
			l.add(i, op.Key, txn.OperandBytes(op))
		}
	}
	return l
}

// limitParts returns the limit for the parts of a sequence, except for those that need an executor anyway.
func (s *Session) limitParts(parts []Part) *copyLimit {
	l := newCopyLimit(maxCopiedBytes)
	var previous *Call
	for i := range parts {
		if s.isTransaction(&parts[i]) {
			continue
		}
		for n := range parts[i].Calls {
			c := &parts[i].Calls[n]
			if c.Data == nil {
				continue
			}
			// The first of adjacent commands on a key decides, as in SET and EXPIRE, or SETBIT and EXPIRE.
			follows := previous != nil && sameKey(previous, c)
			previous = c
			if key, isOnly := c.Data.OnlyKey(c.Args); isOnly && !follows && c.Data.UsesWholeValue() {
				l.add(i, c.DB.Key(key), argumentBytes(c.Args))
			}
		}
	}
	return l
}

func argumentBytes(args [][]byte) (bytes int) {
	for _, arg := range args {
		bytes += len(arg)
	}
	return bytes
}

// exceededBy returns the indexes of the commands that should run in turn, if a transaction has failed because of the limit.
func (l *copyLimit) exceededBy(err error) (commands []int) {
	keys, _ := errors.AsType[txn.LargeValuesError](err)
	for _, i := range keys {
		if i >= 0 && i < len(l.commands) {
			commands = append(commands, l.commands[i])
		}
	}
	return commands
}

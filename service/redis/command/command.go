// Package command implements the Redis commands that read and write keys. Each command is one
// [Handler]: a function of a [Keyspace] and its arguments that never sees a connection or a node.
//
// To add a command, write its handler and add a row to the table at the top of its family's file,
// such as string.go, hash.go, list.go or expire.go. The row's [Access] selects how it runs:
//
//   - plan.go turns a command into node operations, and their results into its reply.
//   - atomic.go runs commands on one key at the key's coordinator. That makes INCR atomic, and EXEC
//     on one key.
//   - executor.go runs commands on several keys, and those that block, at the transaction executor.
//   - engine.go runs jobs, which are scripts and transactions.
//
// Package service chooses among these, and does all I/O.
package command

import (
	"bytes"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

// Keyspace is the data that a command sees. A command may only use the keys that its Spec declares.
type Keyspace interface {
	// Now returns the time in Unix milliseconds. It is constant during a command.
	Now() int64
	// Random returns a pseudo-random number in [0, n). A write that runs again on the same data at
	// the same time gets the same numbers.
	Random(n int) int
	// Get returns a key's entry, or nil if the key is missing or expired. The caller must not
	// modify the entry or its value.
	Get(key []byte) *kv.Entry
	// Set stores the Value, ContentType and Expires of e. It keeps the value without copying it.
	Set(key []byte, e kv.Entry)
	// Delete removes a key.
	Delete(key []byte)
	// Reserve asks for temporary memory well beyond the size of the values read.
	Reserve(bytes int) error

	// The remaining methods say where the command runs. [Plain] has their defaults.

	// Pages returns the pages of large collections. If it returns nil, the Keyspace never shows a handler such a
	// collection, and keeps all that it is given inline.
	Pages() collection.Pages
	// Waiter returns nil unless the command may block. It may not in MULTI or in a script.
	Waiter() Waiter
	// transaction returns the view behind the Keyspace, or nil outside the executor.
	transaction() *view
	// events returns the log of keyspace events, or nil if none are recorded.
	events() *eventLog
	// inScript reports whether a script has called the command.
	inScript() bool
}

// Handler runs a command. args starts with the command's name and matches its arity. A handler may
// run several times for one request, so it must depend only on its parameters. If it returns an
// error reply, it must not have written anything.
type Handler func(ks Keyspace, args [][]byte) resp.Value

// Access says what a command does with its keys.
type Access uint8

const (
	// Read commands write nothing.
	Read Access = iota + 1
	// Overwrite commands set keys regardless of their contents, which is cheaper than Modify. A
	// call that does read its only key, such as SET with NX, runs as Modify.
	Overwrite
	// Remove commands delete all their keys, and learn only whether each existed.
	Remove
	// Modify commands atomically read and write one key.
	Modify
	// MultiKey commands read and write several keys.
	MultiKey
)

// Command is a command on keys.
type Command struct {
	Spec
	Access Access
	Run    Handler
	// Level is the feature level that the client's node must check before it accepts the command, or 0.
	// Nothing checks it for the calls of a script, so the first command that has one must add that check.
	Level feature.Level
	// Timeout is nil unless the command can block. It returns how long a call may wait, where 0 means
	// forever. blocks is false if the arguments are invalid or do not ask to wait. now is in Unix
	// milliseconds.
	Timeout func(args [][]byte, now int64) (wait time.Duration, blocks bool)

	destination destinationParser // see writingTo

	function  string // its name in Functions
	writeOnly bool   // a MultiKey command that reveals no values and needs no read permission
	namesKey  bool   // see namingKey
	folds     bool   // see foldable
	typed     bool   // one of collectionCommands
	sameKey   bool   // its syntax has several keys, and a Planner takes the calls in which they are equal
}

func define(name string, arity int, keys Keys, access Access, run Handler, summary string) Command {
	return Command{
		Spec:   Spec{Name: name, Arity: arity, Keys: keys, Summary: summary},
		Access: access, Run: run, function: functionOf(name),
	}
}

func (c Command) withoutReadPermission() Command {
	c.writeOnly = true
	return c
}

// namingKey marks a command on one key whose reply may contain that key, so the handler must get it.
func (c Command) namingKey() Command {
	c.namesKey = true
	return c
}

// foldable marks a command on one key for Planner.Fold. It must neither change nor copy the value.
func (c Command) foldable() Command {
	c.folds = true
	return c
}

// Transactional reports whether a call uses several keys atomically, so that only the executor can run it.
func (c *Command) Transactional(args [][]byte) bool {
	switch {
	case c.Access == MultiKey:
		return true
	case c.sameKey:
		for key := range c.Keys.Of(args) {
			if !bytes.Equal(key, c.Keys.first(args)) {
				return true
			}
		}
	case c.typed:
		patterns, store := c.SortKeys(args)
		return patterns || store != nil
	}
	return false
}

// All returns all commands.
func All() []Command {
	return slices.Concat(stringCommands(), numberCommands(), bitmapCommands(), recovering(keyCommands()), expireCommands(),
		recovering(collectionCommands()), recovering(fieldExpiryCommands()))
}

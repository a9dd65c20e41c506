package command

import "github.com/thunderdb/thunderdb/internal/collection"

// Plain is embedded in a [Keyspace] for the methods that it has no use for: it has no pages, transaction, script or
// events, and cannot block.
type Plain struct{}

// Pages implements Keyspace.
func (Plain) Pages() collection.Pages { return nil }

// Waiter implements Keyspace.
func (Plain) Waiter() Waiter { return nil }

func (Plain) transaction() *view { return nil }
func (Plain) events() *eventLog  { return nil }
func (Plain) inScript() bool     { return false }

// Waiter lets a command block.
type Waiter interface {
	// Block discards the command's reply and writes, and runs args instead whenever one of keys
	// changes. The handler returns what the client gets on a timeout. classes is as in txn.Block.
	Block(keys [][]byte, classes []string, args [][]byte)
	// Woken reports whether this run follows a Block.
	Woken() bool
}

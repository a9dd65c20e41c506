package command

import "github.com/thunderdb/thunderdb/internal/collection"

// Paged is a Keyspace that has the pages of large collections. Any other Keyspace never shows a
// handler such a collection, and keeps all that it is given inline.
type Paged interface {
	Pages() collection.Pages
}

// Waiter is a Keyspace in which a command may block. Those of MULTI and of scripts are not.
type Waiter interface {
	// Block discards the command's reply and writes, and runs args instead whenever one of keys
	// changes. The handler returns what the client gets on a timeout. classes is as in txn.Block.
	Block(keys [][]byte, classes []string, args [][]byte)
	// Woken reports whether this run follows a Block.
	Woken() bool
}

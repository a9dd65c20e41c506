package node

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/bulk"
)

// This file is the API for bulk loads and --data. Package bulk implements them.

type (
	// Load is a bulk load in progress.
	Load = bulk.Load
	// Record is one record of a bulk load.
	Record = bulk.Record
	// Failure is a record that may not have been stored.
	Failure = bulk.Failure
	// Seed is a file of initial data for [Node.LoadOnce].
	Seed = bulk.Seed
	// SeedResult is the outcome of [Node.LoadOnce].
	SeedResult = bulk.SeedResult
)

// ErrContinued is returned by [Record.Store] if a later load will finish the record. Such a record counts as
// neither stored nor failed.
var ErrContinued = bulk.ErrContinued

// Load begins a bulk load. It calls report, from any goroutine, for each record that fails. Canceling
// ctx fails the records that are not stored yet.
func (n *Node) Load(ctx context.Context, report func(Failure)) *Load {
	return n.loader.Start(ctx, report)
}

// LoadOnce loads a file of initial data, unless the cluster has finished loading one. The nodes that have called it by
// then still load their own. It never replaces a key that a client has written, or restores one that a client has deleted.
//
// It waits for a majority of the members, and for any other node that is loading. After an error or reported failures,
// another call continues the load, also with other content.
func (n *Node) LoadOnce(ctx context.Context, file Seed) (SeedResult, error) {
	return n.seeder.LoadOnce(ctx, file)
}

package node

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/bulk"
	"github.com/thunderdb/thunderdb/node/internal/recovery"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/ring"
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

// LoadOnce loads a file of initial data if the cluster awaits this node's, and otherwise skips it. The node must have
// announced the file to its datafile.Tracker. The call returns once all initial data of the cluster is complete.
//
// It fails if the seed's check does, if a record is not stored, or with datafile.ErrLate. Another call repeats a load
// that has failed, also with other content.
func (n *Node) LoadOnce(ctx context.Context, file Seed) (SeedResult, error) {
	return n.seeder.LoadOnce(ctx, file)
}

// AwaitedData returns ErrNotReady while the node must serve no clients, because the cluster's initial data may be
// incomplete. Its methods keep working, since the load needs them. It is cheap enough for every request.
func (n *Node) AwaitedData() error { return n.seeder.Awaited() }

// NoteRestore records that the cluster's keys come from a backup. It then loads no file of initial data, which would
// restore the keys that had been deleted before that backup. replacesAll says that the cluster had no keys left, so
// that its status no longer reports initial data.
func (n *Node) NoteRestore(ctx context.Context, replacesAll bool) error {
	return n.seeder.NoteRestore(ctx, replacesAll)
}

// isUnused reports whether the store certainly has no entry, and no trace of one.
func (n *Node) isUnused(ctx context.Context) (bool, error) {
	_, canList := n.store.(kv.Scanner)
	threshold, _ := n.replica.Collected()
	hasTraces := threshold != 0 || n.replica.FlushTimes() != replica.FlushTimes{}
	if !canList || hasTraces || n.recovery.Quarantined() {
		return false, nil
	}
	return recovery.IsEmpty(ctx, n.store, n.cfg.Ring.Partitions)
}

// checkJoin runs the check of the initial data, and then Config.Ring.CheckJoin, which may assume that the node joins if it passes.
func (n *Node) checkJoin(ctx context.Context, members []ring.Member) error {
	err := n.seeder.CheckJoin(ctx, members)
	if check := n.cfg.Ring.CheckJoin; err == nil && check != nil {
		return check(ctx, members)
	}
	return err
}

// checkCreate is checkJoin for Config.Ring.CheckCreate.
func (n *Node) checkCreate(ctx context.Context) error {
	err := n.seeder.CheckCreate(ctx)
	if check := n.cfg.Ring.CheckCreate; err == nil && check != nil {
		return check(ctx)
	}
	return err
}

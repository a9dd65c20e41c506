package node

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/bulk"
)

// This file is the API for bulk loads and --data. Package bulk implements them.

// Record is one record of a bulk load.
type Record struct {
	Line        int64 // its position in the input, for reports
	Key, Value  []byte
	ContentType string
	Expires     int64 // the expiry time, as in kv.Entry
	Need        int   // the consistency level, as in kv.Op
	Create      bool  // skip the record if its key exists
	// Version is the version that the record had when it was exported. With Create, the record keeps it if that
	// is safe. If Version is zero, the record gets a new one.
	Version kv.Version
	// Store is set instead of Value for a large collection. It writes the record if cond is nil or is
	// satisfied. It may be called only until the next record is read.
	Store func(ctx context.Context, cond *kv.Condition) error
}

// ErrContinued is returned by [Record.Store] if a later load will finish the record. Such a record counts as
// neither stored nor failed.
var ErrContinued = bulk.ErrContinued

// Failure is a record that may not have been stored.
type Failure struct {
	Line     int64 // its position in the input
	Err      error
	Answered int       // replicas that stored it anyway
	Until    time.Time // the deadline until which it may still take effect, if it was sent
}

// Load is a bulk load in progress. It stores the records of a key in order, with bounded memory.
// Call Add and Close from one goroutine; the counters are safe for concurrent use.
type Load struct{ load *bulk.Load }

// Load begins a bulk load. It calls report, from any goroutine, for each record that fails. Canceling
// ctx fails the records that are not stored yet.
func (n *Node) Load(ctx context.Context, report func(Failure)) *Load {
	return &Load{n.loader.Start(ctx, func(f bulk.Failure) { report(Failure(f)) })}
}

// Add queues a copy of a record, and blocks if the node that owns its key cannot keep up. It fails with
// ErrNotReady, ctx's error, or peer.ErrLate after a long pause of this process. Every accepted record is
// eventually counted as stored, failed or existing, unless it ends with [ErrContinued].
func (l *Load) Add(record Record) error { return l.load.Add(bulk.Record(record)) }

// Close waits until every record has been processed. It fails only if the load's context is done.
func (l *Load) Close() error { return l.load.Close() }

// Stored returns how many records have been acknowledged so far.
func (l *Load) Stored() int64 { return l.load.Stored.Load() }

// Failed returns how many records have been reported as failed so far.
func (l *Load) Failed() int64 { return l.load.Failed.Load() }

// Existing returns how many records with Create have been skipped so far.
func (l *Load) Existing() int64 { return l.load.Existing.Load() }

// Seed is a file of initial data for [Node.LoadOnce].
type Seed struct {
	// ID identifies the content, for example by its checksum.
	ID string
	// Modified is ignored.
	//
	// Deprecated: A cluster that may have loaded a file without recording it loads none.
	Modified time.Time
	// Read passes each record to add, and stops at its first error. It may be called twice.
	Read func(add func(Record) error) error
	// Report is called, from any goroutine, for each record that could not be stored.
	Report func(Failure)
}

// SeedResult is the outcome of [Node.LoadOnce].
type SeedResult struct {
	Skipped        bool // the cluster has finished loading this file or another
	Stored, Failed int64
}

// LoadOnce loads a file of initial data, unless the cluster has finished loading one. The nodes that have called it by
// then still load their own. It never replaces a key that a client has written, or restores one that a client has deleted.
//
// It waits for a majority of the members, and for any other node that is loading. After an error or reported failures,
// another call continues the load, also with other content.
func (n *Node) LoadOnce(ctx context.Context, file Seed) (SeedResult, error) {
	result, err := n.seeder.LoadOnce(ctx, bulk.SeedFile{
		ID:     file.ID,
		Report: func(f bulk.Failure) { file.Report(Failure(f)) },
		Read: func(add func(bulk.Record) error) error {
			return file.Read(func(r Record) error { return add(bulk.Record(r)) })
		},
	})
	return SeedResult(result), err
}

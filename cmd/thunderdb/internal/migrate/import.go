// Package migrate moves data between Redis and a cluster: in from an RDB file or a running server, and out
// to an RDB file. It converts to and from the NDJSON records of package client, one part of a value at a time.
//
// A [Follower] keeps copying the writes of a running server; see follow.go.
package migrate

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// Source calls visit for each of its items, and stops at the first error.
type Source func(ctx context.Context, visit func(*rdb.Item) error) error

// FileOptions are the losses that the user accepts in an RDB file. Its fields are named after the flags of import.
type FileOptions struct {
	SkipUnsupported bool
	AllowIncomplete bool
}

// File returns the Source that reads an RDB file. It stops at a sign that the file is incomplete, and at the data of a
// module, unless the options accept that.
func File(in io.Reader, opts FileOptions) Source {
	return func(ctx context.Context, visit func(*rdb.Item) error) error {
		return readFile(ctx, in, func(item *rdb.Item) error {
			if item.Kind == rdb.ModuleData && !opts.SkipUnsupported {
				return unstorableError{fmt.Errorf("%v: %w", keyOf(item), item.Value.Read(nil))}
			}
			return visit(item)
		}, opts.checkIncomplete)
	}
}

func (o FileOptions) checkIncomplete(reason error) error {
	switch {
	case o.AllowIncomplete:
		return nil
	case errors.Is(reason, rdb.ErrAOFBase):
		return fmt.Errorf("%w; start redis-server with the AOF and import the running server, or add --allow-incomplete to import only the base", reason)
	}
	return fmt.Errorf("%w; take another once the slots have moved, or add --allow-incomplete and then import the snapshot of their owner", reason)
}

// readFile is rdb.ReadFile until ctx is done.
func readFile(ctx context.Context, in io.Reader, visit func(*rdb.Item) error, incomplete func(error) error) error {
	return rdb.ReadFile(in, func(item *rdb.Item) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return visit(item)
	}, incomplete)
}

// Totals counts the keys of an import. An item that is no key counts as one that failed.
type Totals struct {
	Read, Stored, Failed int64
	Expired              int64 // or empty, or deleted during the import; not part of Read
}

// Observer receives the events of an import, one at a time and never after it has returned.
type Observer struct {
	Message  func(line string) // a key that was not stored
	Progress func(Totals)
	// Rejected, if set, also receives the keys that the node has rejected. It may receive one several times.
	Rejected func(key ingest.LoggedKey, reason string)
	// Skipped, if set, receives the items of a type that ThunderDB lacks. They are then left out of the totals.
	Skipped func(line string)
}

// Import stores the keys of a source, each entirely or not at all. A key that cannot be stored is reported
// and counted, and is not an error. If the source fails, the keys before the failure are stored. Import
// does not wait for a source that is blocked in a read.
func Import(ctx context.Context, c *client.Client, source Source, observer Observer, opts ...client.Option) (Totals, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	run := &importRun{observer: observer, reported: map[int64]bool{}}
	records, out := io.Pipe()
	defer records.Close()
	sourceErr := make(chan error, 1)
	go func() {
		w := recordWriter{run: run, out: bufio.NewWriterSize(out, 64<<10)}
		err := source(ctx, w.write)
		sourceErr <- cmp.Or(err, w.out.Flush())
		_ = out.Close() // even after an error, so that the node reports on all that it got
	}()
	result, err := c.Import(ctx, client.NDJSON, records, run.relay, opts...)
	totals := run.finish(result.Stored, err == nil)
	if err == nil {
		select {
		case err = <-sourceErr:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return totals, err
}

// importRun relates the node's reports about lines to keys. It is safe for concurrent use.
type importRun struct {
	mu       sync.Mutex // guards all fields, and is held while observer runs
	observer Observer
	finished bool
	totals   Totals
	sent     ingest.KeyLog
	reported map[int64]bool // the first lines of failed keys that the node may reject again
}

func (r *importRun) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.finished {
		f()
	}
}

// fail reports a key. line is its first, or 0 if nothing more will be heard of it.
func (r *importRun) fail(name string, line int64, reason string) {
	if r.reported[line] {
		return
	}
	if line != 0 {
		r.reported[line] = true
	}
	r.totals.Failed++
	r.observer.Message(name + ": " + reason)
}

func (r *importRun) relay(event client.BulkLine) {
	r.locked(func() {
		key, known := r.sent.Find(event.Line)
		if known && r.observer.Rejected != nil {
			r.observer.Rejected(key, event.Error)
		}
		switch {
		case known && (key.InParts || r.reported[key.Line]):
			r.fail(key.String(), key.Line, event.Error)
		case known:
			r.fail(key.String(), 0, event.Error)
		case event.Line > 0:
			r.fail(fmt.Sprintf("record %d", event.Line), 0, event.Error)
		case event.Error != "":
			r.observer.Message(event.Error)
		default:
			r.totals.Stored = event.Stored
			r.observer.Progress(r.totals)
		}
	})
}

func (r *importRun) finish(stored int64, complete bool) (totals Totals) {
	r.locked(func() {
		r.finished = true
		totals = r.totals
		totals.Stored = stored
		if complete {
			// A proxy can keep the node from listing all failures. A dry run keeps no state between
			// requests, so it can count a collection as stored after it has rejected an earlier part.
			totals.Failed = max(totals.Failed, totals.Read-stored)
			totals.Stored = totals.Read - totals.Failed
		} else {
			totals.Read = stored + totals.Failed // the others may not even have been sent
		}
	})
	return totals
}

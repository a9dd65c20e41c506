package httpapi

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// bulkCheckPath serves an import that stores nothing. It is a route of its own, because older nodes
// would ignore a parameter, and write.
const bulkCheckPath = bulkPath + "/check"

// dryLoad is the Load of bulkCheckPath. It counts the records that would be stored.
type dryLoad struct {
	ctx            context.Context
	node           any // as for feature.Check
	report         func(node.Failure)
	stored, failed atomic.Int64
}

// Add implements Load.
func (l *dryLoad) Add(rec node.Record) (err error) {
	if namespace.Of(rec.Key) != 0 {
		err = feature.Check(l.node, feature.Namespaces, "a database other than 0")
	}
	if err == nil && rec.Store != nil {
		err = rec.Store(l.ctx, nil)
	}
	switch {
	case err == nil:
		l.stored.Add(1)
	case !errors.Is(err, node.ErrContinued):
		l.failed.Add(1)
		l.report(node.Failure{Line: rec.Line, Err: err})
	}
	return l.ctx.Err()
}

// Stored implements Load.
func (l *dryLoad) Stored() int64 { return l.stored.Load() }

// Failed implements Load.
func (l *dryLoad) Failed() int64 { return l.failed.Load() }

// Existing implements Load.
func (*dryLoad) Existing() int64 { return 0 }

// Close implements Load.
func (l *dryLoad) Close() error { return l.ctx.Err() }

// dryImport is the collectionImport of a dryLoad. It checks each element alone.
type dryImport struct {
	typ   collection.Type
	limit int
}

// Add implements collectionImport.
func (i dryImport) Add(_ context.Context, e collection.Element) error {
	if max(len(e.Name), len(e.Value)) > i.limit {
		return fmt.Errorf("%w: an element of the %s is above the limit of %d bytes", kv.ErrTooLarge, i.typ, i.limit)
	}
	return nil
}

// Suspend implements collectionImport.
func (dryImport) Suspend(context.Context, int) error { return nil }

// Commit implements collectionImport.
func (dryImport) Commit(context.Context, int64) kv.Result { return kv.Result{} }

// Discard implements collectionImport.
func (dryImport) Discard(context.Context) {}

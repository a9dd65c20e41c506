package command

import (
	"bytes"
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// A job that flushes locks those databases against other transactions, and then lists them. Each flush deletes the
// listed keys, and those that the job has used. A plain write can still add a key meanwhile. If the job uses that key
// later, it contradicts the empty listing that the flush has left, and the job runs again.

const (
	// MaxFlushKeys is how many keys a job may flush, and maxFlushBytes limits their values. It reads and claims them
	// while the other transactions on their databases wait.
	MaxFlushKeys  = 20_000
	maxFlushBytes = 32 << 20

	// FlushAdvice ends the errors of a flush that cannot share a transaction.
	FlushAdvice = "send FLUSHDB or FLUSHALL by itself, outside MULTI"
)

func errFlushTooLarge() error {
	return kv.Refusal(fmt.Sprintf("EXECABORT Transaction discarded because of: a flush in a transaction can delete at most %d keys and %d MiB; %s",
		MaxFlushKeys, maxFlushBytes>>20, FlushAdvice))
}

// flushes returns the databases that a step flushes.
func (s *Step) flushes() (first, end namespace.ID) {
	switch s.Kind {
	case StepFlushDB:
		return s.DB, s.DB + 1
	case StepFlushAll:
		return 0, namespace.Databases
	}
	return 0, 0
}

// Flushes reports whether a step of the job flushes.
func (j *Job) Flushes() bool { return j.flushedDatabases() != txn.Databases{} }

func (j *Job) flushedDatabases() (all txn.Databases) {
	for i := range j.Steps {
		first, end := j.Steps[i].flushes()
		for db := first; db < end; db++ {
			all[db] = true
		}
	}
	return all
}

// prepareFlushes locks and lists the databases that a job flushes, unless an earlier run has done so.
func (e *Engine) prepareFlushes(tx *txn.Tx, j *Job) error {
	if !j.Flushes() {
		return nil
	}
	databases := j.flushedDatabases()
	if e.cluster.Keys == nil {
		return kv.Refusal("ERR " + kv.ErrNoScan.Error())
	}
	isNew, err := tx.LockDatabases(databases)
	if err != nil {
		return err
	}
	all, err := txn.Kept[fetchedListings](tx)
	if err != nil {
		return err
	}
	if isNew || all.toFlush == nil {
		all.toFlush = nil
		listed := &flushListing{job: j, tx: tx, all: all}
		if err := listed.read(e.cluster, databases); err != nil {
			return err
		}
		all.toFlush = &listed.keys
	}
	for _, keys := range all.toFlush {
		for _, stored := range keys {
			tx.Prefetch(stored)
		}
	}
	return tx.Err()
}

// storedKeysByDB has the stored keys of each database.
type storedKeysByDB [namespace.Databases][][]byte

// flushListing collects the keys that a job flushes.
type flushListing struct {
	job *Job
	tx  *txn.Tx
	all *fetchedListings

	keys              storedKeysByDB
	count, valueBytes int
}

func (l *flushListing) read(cluster Cluster, databases txn.Databases) error {
	if err := l.tx.Use(work.Scratch, listingPageCopies*listingPageBytes); err != nil {
		return err
	}
	var selected []int
	for db, flushed := range databases {
		if flushed {
			selected = append(selected, db)
		}
	}
	if len(selected) == namespace.Databases {
		selected = []int{node.AllDatabases}
	}
	return l.tx.Wait(func(ctx context.Context) error {
		for _, db := range selected {
			if err := l.readPages(ctx, cluster, db); err != nil {
				return err
			}
		}
		return nil
	})
}

func (l *flushListing) readPages(ctx context.Context, cluster Cluster, db int) error {
	req := node.ListRequest{DB: db, Limit: maxScanKeys, Bytes: listingPageBytes}
	for {
		page, err := cluster.Keys.List(ctx, req)
		if err != nil {
			return err
		}
		if err := l.add(page.Entries); err != nil || page.Complete {
			return err
		}
		req.Cursor = page.Cursor
	}
}

// add takes the entries of a page. An error aborts the run.
func (l *flushListing) add(entries []node.Listed) error {
	const keyBytes = 64
	for i := range entries {
		e := &entries[i]
		if !l.job.Slots.HasKey(e.Key) {
			continue
		}
		l.keys[e.DB] = append(l.keys[e.DB], bytes.Clone(namespace.ID(e.DB).Key(e.Key)))
		l.count++
		l.valueBytes += e.Size
		l.all.bytes += keyBytes + len(e.Key)
	}
	if l.count > MaxFlushKeys || l.valueBytes > maxFlushBytes {
		l.tx.Abort(errFlushTooLarge())
	}
	return l.tx.Use(work.Listings, l.all.bytes)
}

// flush runs a step that flushes. As outside a transaction, that causes no keyspace events.
func (h *host) flush(s Step) (resp.Value, error) {
	if h.view == nil {
		return resp.Value{}, ErrSecondKey
	}
	tx := h.view.tx
	all, err := txn.Kept[fetchedListings](tx)
	if err != nil {
		return resp.Value{}, err
	}
	first, end := s.flushes()
	for db := first; db < end; db++ {
		for _, stored := range all.toFlush[db] {
			tx.Delete(stored)
		}
	}
	for i := range tx.UsedKeys() {
		stored, _, current := tx.UsedKey(i)
		db, key := namespace.Split(stored)
		isFlushed := first <= db && db < end && h.job.Slots.HasKey(key)
		if isFlushed && current != nil {
			tx.Delete(stored)
		}
	}
	scope := NewScope(h.job.Slots, h.engine.cluster.Keys.Ring())
	for db := first; db < end; db++ {
		h.listings.flushed[db] = true
		h.show(emptyListing(Selection{DB: db, Pattern: "*", Scope: scope}))
	}
	return resp.OK(), tx.Err()
}

// hasFlushed reports whether the run has flushed all keys of a scope, so that only its own writes are there.
func (h *host) hasFlushed(db namespace.ID, scope Scope) bool {
	return h.listings.flushed[db] && scope.slots == h.job.Slots
}

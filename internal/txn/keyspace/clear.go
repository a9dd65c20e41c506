// Package keyspace makes operations on all keys agree with transactions: it clears a small database atomically,
// and corrects the stores' counts for claims.
//
// Such an operation can first pause the other journals; see pause.go.
package keyspace

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/txn/format"
	"github.com/thunderdb/thunderdb/internal/txn/origin"
	"github.com/thunderdb/thunderdb/internal/txn/storage"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	// maxClearBytes bounds the values that Clear deletes, because it reads and claims them.
	maxClearBytes = 1 << 20
	// clearPatience is how long Clear waits for an executor.
	clearPatience = 2 * time.Second
)

// Clear deletes in one transaction the keys that list returns for a database, or for [namespace.All]. If ok is false,
// it has deleted none: the page is incomplete or too large, a transaction may have written to the database meanwhile,
// or the executor is unavailable. An error leaves the outcome unknown.
//
// A listing is no snapshot, so it can miss a value that transactions move between keys. It is complete if none has
// written to the database since before it began. The executor of journal 0 checks that as it deletes the listed keys,
// and the other journals are paused meanwhile.
func Clear(ctx context.Context, journals *Journals, db int, list func() node.Page) (ok bool, err error) {
	first, end, err := namespace.Select(db)
	if err != nil {
		return false, err
	}
	short, cancel := context.WithTimeout(ctx, clearPatience)
	defer cancel()
	paused, err := journals.Pause(short, false)
	if err != nil {
		return false, nil
	}
	defer paused.End(ctx)
	mark, err := journals.Client.Do(short, origin.Request{Program: format.ClearProgram})
	if err != nil {
		return false, nil
	}

	page := list()
	args := [][]byte{{byte(first), byte(end)}, mark}
	size := 0
	for i := range page.Entries {
		args = append(args, storage.StoredKey(&page.Entries[i]))
		size += page.Entries[i].Size
	}

	// The deletion must commit before the renewed pause expires.
	deleting, stop := context.WithTimeout(ctx, format.SnapshotTimeout/2)
	defer stop()
	if !page.Complete || size > maxClearBytes || paused.Renew(deleting) != nil {
		return false, nil
	}
	answer, err := journals.Client.Do(deleting, origin.Request{Program: format.ClearDBProgram, Args: args, Keys: len(page.Entries)})
	if errors.Is(err, peer.ErrUnavailable) && !errors.Is(err, peer.ErrNotSent) {
		return false, err
	}
	return format.Decode(answer).Bool(), nil
}

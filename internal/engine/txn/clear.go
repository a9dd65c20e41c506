package txn

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A listing is no snapshot, so it can miss a value that transactions move between keys. It is complete if
// none has written since before it began, and the executor of journal 0 checks that as it deletes the listed
// keys. The other journals are paused meanwhile.

const (
	// maxClearBytes bounds the values that Clear deletes, because it reads and claims them.
	maxClearBytes = 1 << 20
	// clearPatience is how long Clear waits for an executor.
	clearPatience = 2 * time.Second
)

// Clear deletes in one transaction the keys that list returns. If ok is
// false, it has deleted none: the page is incomplete or too large, a transaction has written meanwhile,
// or the executor is unavailable. An error leaves the outcome unknown.
func (l *Layer) Clear(ctx context.Context, list func() node.Page) (ok bool, err error) {
	short, cancel := context.WithTimeout(ctx, clearPatience)
	defer cancel()
	var mark []byte
	paused, unmarked := l.pauseOthers(short, false)
	if unmarked == nil {
		defer paused.end(ctx)
		mark, unmarked = l.Do(short, Request{Program: clearProgram})
	}
	if unmarked != nil {
		return false, nil //nolint:nilerr // the caller has another way
	}
	page := list()
	args, size := [][]byte{mark}, 0
	for i := range page.Entries {
		e := &page.Entries[i]
		args, size = append(args, namespace.ID(e.DB).Key(e.Key)), size+e.Size
	}
	ctx, stop := context.WithTimeout(ctx, snapshotTimeout/2) // the deletion must commit before the renewed pause expires
	defer stop()
	if !page.Complete || size > maxClearBytes || paused.renew(ctx) != nil {
		return false, nil
	}
	answer, err := l.Do(ctx, Request{Program: clearProgram, Args: args, Keys: len(page.Entries)})
	if errors.Is(err, peer.ErrUnavailable) && !errors.Is(err, peer.ErrNotSent) {
		return false, err
	}
	return Decode(answer).Bool(), nil
}

// clearKeys without arguments answers with a mark. Given that and keys, it deletes them unless a
// transaction has written since the mark, and answers whether it has done so.
func clearKeys(tx *Tx, args [][]byte) ([]byte, error) {
	var mark, answer Encoder
	if mark.Uint(tx.b.e.journal.lastWrite); len(args) == 0 {
		return mark, nil
	}
	quiet := bytes.Equal(mark, args[0]) && !slices.ContainsFunc(tx.b.outcomes, func(o outcome) bool { return o.wrote })
	if answer.Bool(quiet); quiet {
		for _, key := range args[1:] {
			tx.Prefetch(key)
		}
		for _, key := range args[1:] {
			tx.Delete(key)
		}
	}
	return answer, nil
}

package txn

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

// flushPatience is how long a flush waits for an executor.
const flushPatience = 2 * time.Second

// These limits keep the transaction of a flush short, because it reads and claims every key.
const (
	maxFlushKeys       = 1000
	maxFlushBytes      = 1 << 20
	maxFlushTombstones = 25_000
)

// Flush deletes all keys of a small database, or of [namespace.All], in one transaction. If ok is false, it has deleted
// none: the database is too large or keeps changing, or the executor cannot run the transaction. After an error, the outcome
// may be unknown.
func (l *Layer) Flush(ctx context.Context, db int) (ok bool, err error) {
	first, end, err := namespace.Select(db)
	if err != nil {
		return false, err
	}
	if err := l.Enabled(); err != nil {
		return false, err
	}
	req := Request{Program: format.FlushProgram, Args: [][]byte{{byte(first), byte(end)}}}
	if end == first+1 {
		req.Group = GroupOf(first, nil)
	}
	if !l.answersSoon(ctx, req.Group) { // A transaction that times out would have an unknown outcome.
		return false, nil
	}
	_, err = l.Do(ctx, req)
	if errors.Is(err, peer.ErrUnavailable) && !errors.Is(err, peer.ErrNotSent) {
		return false, err
	}
	return err == nil, nil
}

// answersSoon reports whether a group's executor answers an empty request within flushPatience.
func (l *Layer) answersSoon(ctx context.Context, g Group) bool {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(flushPatience))
	defer cancel()
	_, err := l.client.For(g).Do(ctx, Sequence("", nil))
	return err == nil
}

// runFlush is format.FlushProgram. Its argument has two bytes: the first database, and the one after the last.
func runFlush(tx *Tx, args [][]byte) ([]byte, error) {
	if len(args) != 1 || len(args[0]) != 2 {
		return nil, format.ErrMalformed
	}
	first := namespace.ID(args[0][0])
	end := namespace.ID(args[0][1])
	if first >= end || end > namespace.Databases {
		return nil, format.ErrMalformed
	}
	entries, err := tx.Range(Range{
		Keys:          namespace.StoredRanges(first, end, kv.Range{}),
		MaxKeys:       maxFlushKeys,
		MaxBytes:      maxFlushBytes,
		MaxTombstones: maxFlushTombstones,
	})
	for _, e := range entries {
		tx.Delete(e.Key)
	}
	return nil, err
}

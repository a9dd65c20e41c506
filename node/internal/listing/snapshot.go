package listing

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Snapshot visits the live entries of database 0 in the local store. It skips partitions that have
// moved away, because their entries may be stale.
func (ls *Lister) Snapshot(ctx context.Context, visit func(*kv.Entry) bool) error {
	scanner, ok := ls.Store.(kv.Scanner)
	if !ok {
		return kv.ErrNoScan
	}
	s := ls.Self.Keeper.State()
	if s == nil {
		return ls.Self.NotReady()
	}
	if err := ls.Self.Levels.Migrating(); err != nil {
		return err
	}
	var own []int
	for p := range s.Ring.Partitions() {
		if s.Reads(ls.Self.ID, p) {
			own = append(own, p)
		}
	}
	occupied, err := kv.Occupied(ctx, scanner, own)
	if err != nil {
		return err
	}
	var shown kv.Result
	more := true
	flushed := ls.Replica.FlushTimes()
	for _, p := range occupied {
		err := scanner.Scan(ctx, p, nil, func(e *kv.Entry) bool {
			if db, key := namespace.Split(e.Key); db == 0 && e.Live(ls.Now()) && !flushed.Covers(e.Key, e.Version) {
				shown = kv.Result{Entry: *e}
				claim.Unwrap(&shown.Entry)
				if ls.Reader.HasExecutor() && claim.Is(e) {
					shown = ls.Reader.ReadClaimed(ctx, e.Key)[0]
				}
				shown.Entry.Key = key
				if shown.Err == nil {
					more = visit(&shown.Entry)
				}
			}
			return more && !failed(shown.Err)
		})
		if failed(shown.Err) {
			return shown.Err
		}
		if err != nil || !more {
			return err
		}
	}
	return ctx.Err()
}

package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/kv"
)

var errMixedContent = datafile.Refusal{Reason: errors.New("the content differs from that of the interrupted load, whose keys cannot be removed; " +
	"put the earlier content back, or stop all nodes and start them with empty stores")}

// writeSeed stores a seed during this node's turn. It fails if any record may be missing.
func (s *Seeder) writeSeed(ctx context.Context, seed Seed) (SeedResult, error) {
	records, err := seed.Check()
	if err != nil {
		return SeedResult{}, err
	}
	if err := s.clearInterrupted(ctx, seed.ID); err != nil {
		return SeedResult{}, err
	}
	begun := nodeFile{s.Self.Name, seed.ID}
	if err := s.record(ctx, seedMarks{begun.key(begunPrefix): {Done: true}}); err != nil {
		return SeedResult{}, err
	}

	var firstFailure atomic.Pointer[Failure]
	load := s.Loader.Start(ctx, func(f Failure) {
		firstFailure.CompareAndSwap(nil, &f)
		seed.Report(f)
	})
	s.progress.Store(&seedProgress{load: load, records: records})
	defer s.progress.Store(nil)
	err = seed.Read(func(record Record) error {
		if f := firstFailure.Load(); f != nil {
			return f.Err
		}
		return load.Add(record)
	})
	err = errors.Join(err, load.Close())
	if f := firstFailure.Load(); f != nil {
		err = fmt.Errorf("the record in line %d could not be stored: %w", f.Line, f.Err)
	}
	return SeedResult{Stored: load.Stored(), Failed: load.Failed()}, err
}

// clearInterrupted ensures that no record of this node's earlier attempts arrives late, or remains without being in file.
func (s *Seeder) clearInterrupted(ctx context.Context, file string) error {
	attempts := slices.DeleteFunc(s.Log.snapshot().subjects(begunPrefix), func(f nodeFile) bool { return f.node != s.Self.Name })
	if len(attempts) == 0 {
		return nil
	}
	// Another coordinator may still run those records until their deadline.
	if !s.isOnlyMember() && !sleep.For(ctx, s.Self.Timeout+kv.MaxAhead) {
		return ctx.Err()
	}
	if !slices.ContainsFunc(attempts, func(f nodeFile) bool { return f.file != file }) {
		return nil
	}
	if !s.canClear() {
		return errMixedContent
	}
	s.Self.Logger.Info("removing the keys of an interrupted load of other initial data")
	flushing, cancel := context.WithTimeout(ctx, s.Self.Timeout)
	defer cancel()
	return s.Flusher.Flush(flushing, namespace.All)
}

// canClear reports whether a flush works, and would remove no file that is loaded.
func (s *Seeder) canClear() bool {
	_, canFlush := s.Loader.store.(kv.Scanner)
	return canFlush && !s.Log.snapshot().hasFiles()
}

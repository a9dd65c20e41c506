package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

const (
	// loadAttempts is how often a snapshot is loaded in which valid keys fail, as they can when a node is lost.
	loadAttempts = 5
	// recordKeys is the number of a snapshot's keys that one commit adds to the manifest.
	recordKeys = 2000
)

// load replaces the shard's keys with those of a feed's snapshot.
func (s *shard) load(ctx context.Context, f *feed) error {
	var interrupted []int
	if s.progress.Load().feed == nil {
		interrupted = []int{s.index}
	}
	if err := s.checkReplaceable(ctx, []Server{f.master}, interrupted); err != nil {
		return err
	}
	if err := s.target.do(ctx, dropOrigin(s.index)); err != nil {
		return err
	}
	if s.manifest.length > 0 {
		s.say("deleting the keys that were copied earlier")
	}
	if err := s.manifest.clear(ctx); err != nil {
		return err
	}
	if err := s.record(ctx, f.snapshot); err != nil {
		return fmt.Errorf("read the snapshot of %s: %w", s.master(), err)
	}
	store := func(ctx context.Context) error { return s.store(ctx, f.snapshot) }
	if err := runAll(ctx, store, s.target.awaitTakeover); err != nil {
		return err
	}
	save := s.saveProgress(f, unit{offset: f.start.Offset, db: f.start.db})
	if _, err := s.target.commit(ctx, batch{ops: save, guarded: true, afterLoad: true}); err != nil {
		return err
	}
	return s.target.markIdle(ctx)
}

func keyOf(item *rdb.Item) key {
	switch item.Kind {
	case rdb.FunctionLibrary:
		return key{libraries, string(item.Key)}
	case rdb.ModuleData:
		return key{moduleData, string(item.Key)}
	}
	return key{item.DB, string(item.Key)}
}

// items returns the keys of a snapshot that the import covers, with their expiries held.
func (s *shard) items(snapshot *tempFile) Source {
	skipped := skipList{lines: maps.Clone(s.manifest.skipped.lines)} // The reader can outlive a failed request.
	return func(ctx context.Context, visit func(*rdb.Item) error) error {
		return readFile(ctx, snapshot.reader(), func(item *rdb.Item) error {
			covered := item.Kind != rdb.Key || s.source.Includes(item.DB)
			if !covered || skipped.has(keyOf(item)) {
				return nil
			}
			item.Expires = s.target.storedExpiry(key{item.DB, string(item.Key)}, item.Expires, s.target.horizon())
			if item.Value.Type == collection.Hash {
				item.Value.Map(holdField)
			}
			return visit(item)
		}, checkSnapshot)
	}
}

// checkSnapshot makes the import start over while a master receives slots, like any other move of slots. A snapshot may
// lack later writes, because the stream has them.
func checkSnapshot(incomplete error) error {
	if errors.Is(incomplete, rdb.ErrImportingSlots) {
		return errResharding
	}
	return nil
}

// record verifies a snapshot, and notes in the target what must be undone if loading it is interrupted.
func (s *shard) record(ctx context.Context, snapshot *tempFile) error {
	var keys []key
	var heldFields bool
	rejected := s.manifest.skipped.plan()
	err := s.items(snapshot)(ctx, func(item *rdb.Item) error {
		k := keyOf(item)
		if k.reserved() && !s.SkipUnsupported {
			return unstorableError{fmt.Errorf("%v: %w", k, errReservedKey)}
		}
		readErr := item.Value.Read(func(e collection.Element) error {
			heldFields = heldFields || e.Expires != 0
			return nil
		})
		if reason := cmp.Or(k.check(), readErr); reason == nil {
			keys = append(keys, k)
		} else if s.SkipUnsupported { // Otherwise, loading reports it.
			rejected.skip(k, reason)
		}
		if len(keys) < recordKeys {
			return nil
		}
		full := keys
		keys = nil
		return s.manifest.add(ctx, full)
	})
	if err == nil && heldFields {
		err = s.target.do(ctx, noteHeldFields())
	}
	if err != nil {
		return err
	}
	if err := rejected.commit(ctx); err != nil {
		return err
	}
	return s.manifest.add(ctx, keys)
}

// store loads all keys of a snapshot. A rejected key must be skipped or fail the import, because later commands may depend on it.
func (s *shard) store(ctx context.Context, snapshot *tempFile) error {
	run := func(observer Observer, opts ...client.Option) (totals Totals, err error) {
		err = s.target.retry(ctx, 0, func(c *client.Client) (err error) {
			totals, err = Import(ctx, c, s.items(snapshot), observer, opts...)
			return err
		})
		return totals, err
	}
	for attempt := 1; ; attempt++ {
		totals, err := run(Observer{
			Message:  func(line string) { s.say("%s", line) },
			Progress: func(t Totals) { s.loaded.Store(t.Stored) },
		})
		if err != nil {
			return err
		}
		var invalid Totals
		rejected := s.manifest.skipped.plan()
		if totals.Failed > 0 { // A dry run tells invalid keys from temporary failures.
			if invalid, err = run(skipRejected(rejected), client.ImportDryRun()); err != nil {
				return err
			}
		}
		incomplete := fmt.Errorf("%d of the %d keys in the snapshot of %s were not stored", totals.Failed, totals.Read, s.master())
		if invalid.Failed > 0 && !s.SkipUnsupported {
			return unstorableError{incomplete}
		}
		if err := rejected.commit(ctx); err != nil {
			return err
		}
		if totals.Failed == int64(len(rejected.changes)) {
			s.loaded.Store(totals.Stored)
			s.say("copied a snapshot of %d keys", totals.Stored)
			return nil
		}
		if attempt == loadAttempts {
			return incomplete
		}
		s.say("loading the snapshot again")
	}
}

// skipRejected returns a silent observer that adds the rejected keys to a plan.
func skipRejected(p *plan) Observer {
	return Observer{
		Message:  func(string) {},
		Progress: func(Totals) {},
		Rejected: func(k ingest.LoggedKey, reason string) { p.skip(key{k.DB, string(k.Name)}, errors.New(reason)) },
	}
}

package follow

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/data/rdb"
	"github.com/thunderdb/thunderdb/internal/tool/migrate"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
)

const (
	// loadAttempts is how often a snapshot is loaded in which valid keys fail, as they can when a node is lost.
	loadAttempts = 5
	// recordKeys is the number of a snapshot's keys that one commit adds to the manifest.
	recordKeys = 2000
)

// load replaces the shard's keys with those of a feed's snapshot.
func (s *shard) load(ctx context.Context, f *feed) error {
	if err := s.target.do(ctx, dropCheckpoint(s.index)); err != nil {
		return err
	}
	if s.manifest.length > 0 {
		s.say("deleting the keys that were copied earlier")
	}
	if err := s.manifest.deleteKeys(ctx, namespace.All); err != nil {
		return err
	}
	if err := s.record(ctx, f.snapshot); err != nil {
		return fmt.Errorf("read the snapshot of %s: %w", s.master(), err)
	}
	store := func(ctx context.Context) error { return s.store(ctx, f.snapshot) }
	if err := runAll(ctx, store, s.target.awaitTakeover); err != nil {
		return err
	}
	_, err := s.target.commit(ctx, batch{ops: []op{f.start.save(s.index)}, guarded: true})
	return err
}

// items returns the keys of a snapshot that the import covers, with their expiries held.
func (s *shard) items(snapshot *tempFile) migrate.Source {
	return func(ctx context.Context, visit func(*rdb.Item) error, warn func(string)) error {
		return migrate.File(snapshot.reader())(ctx, func(item *rdb.Item) error {
			if !s.source.Includes(item.DB) && !item.Library {
				return nil
			}
			item.Expires = s.target.storedExpiry(key{item.DB, string(item.Key)}, item.Expires, s.target.horizon())
			if item.Value.Type == collection.Hash {
				item.Value.Map(holdField)
			}
			return visit(item)
		}, warn)
	}
}

// record verifies a snapshot, and notes in the target what must be undone if loading it is interrupted.
func (s *shard) record(ctx context.Context, snapshot *tempFile) error {
	var keys []key
	var heldFields bool
	err := s.items(snapshot)(ctx, func(item *rdb.Item) error {
		k := key{item.DB, string(item.Key)}
		if k.reserved() {
			return fmt.Errorf("%v: %w", k, errReservedKey)
		}
		// Loading reports rejected keys and values.
		_ = item.Value.Read(func(e collection.Element) error {
			heldFields = heldFields || e.Expires != 0
			return nil
		})
		if !item.Library && k.check() == nil {
			keys = append(keys, k)
		}
		if len(keys) < recordKeys {
			return nil
		}
		full := keys
		keys = nil
		return s.manifest.add(ctx, full)
	}, func(string) {})
	if err == nil && heldFields {
		err = s.target.do(ctx, noteHeldFields())
	}
	if err != nil {
		return err
	}
	return s.manifest.add(ctx, keys)
}

// store loads all keys of a snapshot. If any is rejected it fails, because later commands may depend on that key.
func (s *shard) store(ctx context.Context, snapshot *tempFile) error {
	run := func(observer migrate.Observer, opts ...client.Option) (totals migrate.Totals, err error) {
		err = s.target.retry(ctx, 0, func(c *client.Client) (err error) {
			totals, err = migrate.Import(ctx, c, s.items(snapshot), observer, opts...)
			return err
		})
		return totals, err
	}
	silent := migrate.Observer{Message: func(string) {}, Progress: func(migrate.Totals) {}}
	for attempt := 1; ; attempt++ {
		totals, err := run(migrate.Observer{
			Message:  func(line string) { s.say("%s", line) },
			Progress: func(t migrate.Totals) { s.loaded.Store(t.Stored) },
		})
		if err != nil {
			return err
		}
		if totals.Failed == 0 {
			s.loaded.Store(totals.Stored)
			s.say("copied a snapshot of %d keys", totals.Stored)
			return nil
		}
		checked, err := run(silent, client.ImportDryRun())
		if err != nil {
			return err
		}
		if checked.Failed > 0 || attempt == loadAttempts {
			return fmt.Errorf("%d of the %d keys in the snapshot of %s were not stored", totals.Failed, totals.Read, s.master())
		}
		s.say("loading the snapshot again")
	}
}

// Package legacykeys moves the keys that releases without namespaces have stored.
//
// A legacy key starts with the namespace marker and is stored without the escape; see package
// namespace. These rules keep it readable:
//
//   - Before a member enables feature.Floor, it moves every legacy key in the cluster to its escaped form. Clients are
//     refused until then, so no key of another namespace exists yet.
//   - Members do that concurrently, and the first to finish begins to serve. It marks the end beforehand, so a member that
//     finds no mark after its listing has listed no newer key. It moves only the versions that it has listed.
//   - Release 85f0f7e enabled namespaces without moving anything. After it, only the keys in
//     namespace.Unclaimed can be recognized. The others have become keys of other namespaces.
package legacykeys

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
)

// Mover is a node's part in moving legacy keys. It is safe for concurrent use.
type Mover struct {
	Self *member.Self
	// List returns the stored keys in ranges, including tombstones.
	List func(context.Context, kv.Ranges) ([]kv.Ref, error)
	// Do runs an operation on a stored key, whatever the feature level.
	Do func(context.Context, kv.Op) kv.Result
}

// errKeyChanged is returned if a legacy key is no longer as it was listed.
var errKeyChanged = errors.New("it has changed since it was listed")

// MoveAll moves the legacy keys of a cluster at the given feature level. Members may call it concurrently and repeatedly.
func (m *Mover) MoveAll(ctx context.Context, level feature.Level) error {
	if level >= feature.LegacyKeys {
		return nil // An earlier upgrade has moved them.
	}
	namespaces := level >= feature.Namespaces
	ranges := kv.Ranges{namespace.Marked()}
	if namespaces {
		ranges = namespace.Unclaimed()
	}
	keys, err := m.List(ctx, ranges)
	if errors.Is(err, kv.ErrNoScan) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find legacy keys: %w", err)
	}
	record, err := m.readRecord(ctx)
	if err != nil || record.ContentType == allMoved {
		return err
	}
	if len(keys) > 0 && !namespaces {
		keys, err = m.withoutMoved(ctx, keys)
		if err != nil {
			return fmt.Errorf("find legacy keys: %w", err)
		}
	}
	if err := m.moveKeys(ctx, keys, namespaces); err != nil {
		return err
	}
	return m.markFinished(ctx)
}

// concurrentMoves is how many keys a member moves at once.
const concurrentMoves = 64

// moveKeys moves listed keys. namespaces is as for move.
func (m *Mover) moveKeys(ctx context.Context, keys []kv.Ref, namespaces bool) error {
	if len(keys) == 0 {
		return nil
	}
	m.Self.Logger.Info("moving keys that start with the namespace marker; clients are refused meanwhile", "keys", len(keys))
	byLength := map[int][]kv.Ref{}
	for _, key := range keys {
		byLength[len(key.Key)] = append(byLength[len(key.Key)], key)
	}
	// The escaped form of a key can be another legacy key, which is longer and must move first.
	for _, length := range slices.Backward(slices.Sorted(maps.Keys(byLength))) {
		moves, ctx := errgroup.WithContext(ctx)
		moves.SetLimit(concurrentMoves)
		for _, key := range byLength[length] {
			moves.Go(func() error {
				err := m.move(ctx, key, namespaces)
				if errors.Is(err, kv.ErrPrecondition) { // another member is moving it
					err = m.move(ctx, key, namespaces)
				}
				if err != nil {
					return fmt.Errorf("move legacy key %q: %w", key.Key, err)
				}
				return nil
			})
		}
		if err := moves.Wait(); err != nil {
			return err
		}
	}
	m.Self.Logger.Info("moved keys that start with the namespace marker", "keys", len(keys))
	return nil
}

// allMoved is the content type of the record once the move is over.
const allMoved = "moved"

// readRecord returns the record of the move, which is empty if there is none.
func (m *Mover) readRecord(ctx context.Context) (kv.Entry, error) {
	result := m.Do(ctx, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: namespace.LegacyRecord()}})
	switch {
	case errors.Is(result.Err, kv.ErrNotFound):
		return kv.Entry{}, nil
	case result.Err != nil:
		return kv.Entry{}, fmt.Errorf("read the record of legacy keys: %w", result.Err)
	}
	return result.Entry, nil
}

// markFinished keeps the record's digests, which another member may be about to read.
func (m *Mover) markFinished(ctx context.Context) error {
	record, err := m.readRecord(ctx)
	if err != nil {
		return err
	}
	mark := kv.Entry{Key: namespace.LegacyRecord(), Value: record.Value, ContentType: allMoved}
	if err := m.Do(ctx, kv.Op{Verb: kv.Put, Entry: mark}).Err; err != nil {
		return fmt.Errorf("record that the legacy keys are moved: %w", err)
	}
	return nil
}

// withoutMoved removes the results of earlier moves from keys. A legacy key can look just like one,
// so the first member to get here, which has listed before any move, stores digests of those that do.
func (m *Mover) withoutMoved(ctx context.Context, keys []kv.Ref) ([]kv.Ref, error) {
	digest := func(r kv.Ref) uint64 { return xxhash.Sum64(append([]byte(r.Version.String()), r.Key...)) }
	record := kv.Entry{Key: namespace.LegacyRecord()}
	for _, key := range keys {
		if namespace.Escaped(key.Key) {
			record.Value = binary.BigEndian.AppendUint64(record.Value, digest(key))
		}
	}
	result := m.Do(ctx, kv.Op{Verb: kv.Put, Entry: record, If: &kv.Condition{NoneMatchAny: true}})
	if errors.Is(result.Err, kv.ErrPrecondition) {
		result = m.Do(ctx, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: record.Key}})
		record.Value = result.Entry.Value
	}
	legacy := map[uint64]bool{}
	for rest := record.Value; len(rest) >= 8; rest = rest[8:] {
		legacy[binary.BigEndian.Uint64(rest)] = true
	}
	return slices.DeleteFunc(keys, func(key kv.Ref) bool {
		needsNoMove := namespace.Escaped(key.Key) && !legacy[digest(key)]
		return bytes.Equal(key.Key, record.Key) || needsNoMove
	}), result.Err
}

// move copies a key to its escaped form, unless that is newer, and then deletes it.
// namespaces says that clients have been using the escaped form.
func (m *Mover) move(ctx context.Context, key kv.Ref, namespaces bool) error {
	escaped := namespace.ID(0).Key(key.Key)
	// The target is read first: if another member completes the move in between, the source is gone.
	to := m.Do(ctx, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: escaped}, If: &kv.Condition{Tombstones: true}})
	from := m.Do(ctx, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key.Key}})
	switch {
	case to.Err != nil && !errors.Is(to.Err, kv.ErrNotFound):
		return to.Err
	case errors.Is(from.Err, kv.ErrNotFound) && to.Entry.Version.IsZero(): // the next incremental backup needs the tombstone
		return m.Do(ctx, kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: escaped}, If: &kv.Condition{NoneMatchAny: true}}).Err
	case errors.Is(from.Err, kv.ErrNotFound), from.Err == nil && namespace.Escaped(key.Key) && from.Entry.Version != key.Version:
		return nil // another member has moved it
	case from.Err != nil:
		return from.Err
	case from.Entry.Version != key.Version:
		return errKeyChanged
	}
	unchanged := func(e *kv.Entry) *kv.Condition {
		return &kv.Condition{Matches: true, Match: []kv.Version{e.Version}, Tombstones: true}
	}
	put := kv.Op{Verb: kv.Put, Entry: from.Entry, If: unchanged(&to.Entry)}
	put.Key = escaped
	if namespaces {
		put.Version = kv.Version{} // the last backup lacks the key, and an incremental one would miss an old version
	}
	isNewer := from.Entry.Version.Compare(to.Entry.Version) > 0
	if isNewer || (to.Err != nil && !namespaces) {
		if err := m.Do(ctx, put).Err; err != nil {
			return err
		}
	}
	err := m.Do(ctx, kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key.Key}, If: unchanged(&from.Entry)}).Err
	if errors.Is(err, kv.ErrPrecondition) {
		return nil // another member has deleted it
	}
	return err
}

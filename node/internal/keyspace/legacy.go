package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/coldsort"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
)

// This file moves the keys that releases without namespaces have stored.
//
// A legacy key starts with the namespace marker and is stored without the escape; see package
// namespace. These rules keep it readable:
//
//   - While a member is at level 0, nodes store such keys as that member does.
//   - Before a member requires a higher level, it stops doing so and moves every legacy key in the
//     cluster to its escaped form. A level is enabled only after all members require it, so no key of
//     another namespace exists yet. Meanwhile, operations on such keys wait.
//   - Release 85f0f7e enabled namespaces without moving anything. After it, only the keys in
//     namespace.Unclaimed can be recognized. The others have become keys of other namespaces.

// LegacyMover is a node's part in moving legacy keys. It is safe for concurrent use.
type LegacyMover struct {
	Self *member.Self
	// List returns the stored keys in ranges, including tombstones.
	List func(context.Context, kv.Ranges) ([]kv.Ref, error)
	// Do runs an operation on a stored key, whatever the feature level.
	Do func(context.Context, kv.Op) kv.Result

	closed atomic.Bool  // no more operations start on unescaped keys
	active atomic.Int64 // calls with such operations in flight
	found  atomic.Bool  // there were keys to move
}

// Done ends the operations that Unescape has returned.
func (m *LegacyMover) Done() { m.active.Add(-1) }

// Unescape returns a copy of ops with the keys that a member at level 0 would use, or nil if they are
// the same or there is no such member. Otherwise the caller must call Done afterwards.
func (m *LegacyMover) Unescape(ops []kv.Op) []kv.Op {
	if m.Self.Levels.Enabled(feature.LegacyKeys) || !slices.ContainsFunc(ops, func(op kv.Op) bool { return namespace.Escaped(op.Key) }) {
		return nil
	}
	m.active.Add(1) // before closed is read, so that MoveAll sees one or the other
	if m.closed.Load() || !m.Self.Levels.Lacks(feature.Namespaces) {
		m.active.Add(-1)
		_ = m.Await() // the node refuses the operations that are affected
		return nil
	}
	ops = slices.Clone(ops)
	for i := range ops {
		if namespace.Escaped(ops[i].Key) {
			ops[i].Key = namespace.ClientKey(ops[i].Key)
		}
	}
	return ops
}

// Await waits briefly for the end of an upgrade. It returns feature.ErrDisabled if keys
// are being moved, which a listing could miss.
func (m *LegacyMover) Await() error {
	if !m.Self.Levels.Upgrading() {
		return nil
	}
	if err := m.Self.CheckLevel(feature.LegacyKeys, "listing keys"); m.found.Load() && !m.Self.Levels.Enabled(feature.Namespaces) {
		return err
	}
	return nil
}

// MoveAll moves the cluster's legacy keys. Members may call it concurrently and repeatedly.
func (m *LegacyMover) MoveAll(ctx context.Context) error {
	if m.Self.Levels.Enabled(feature.LegacyKeys) {
		return nil // An earlier upgrade has moved them.
	}
	m.closed.Store(true)
	if m.active.Load() > 0 {
		return errors.New("operations on legacy keys are in flight")
	}
	ranges, namespaces := kv.Ranges{namespace.Marked()}, m.Self.Levels.Enabled(feature.Namespaces)
	if namespaces {
		ranges = namespace.Unclaimed()
	}
	keys, err := m.List(ctx, ranges)
	if errors.Is(err, kv.ErrNoScan) {
		return nil
	}
	if err == nil && len(keys) > 0 && !namespaces {
		m.found.Store(true)
		keys, err = m.withoutMoved(ctx, keys)
	}
	if err != nil {
		return fmt.Errorf("find legacy keys: %w", err)
	}
	// The escaped form of a key can be another legacy key, which is longer and must move first.
	coldsort.Sort(keys, func(a, b kv.Ref) int { return cmp.Compare(len(b.Key), len(a.Key)) })
	for _, key := range keys {
		err := m.move(ctx, key, namespaces)
		if errors.Is(err, kv.ErrPrecondition) { // another member is moving it
			err = m.move(ctx, key, namespaces)
		}
		if err != nil {
			return fmt.Errorf("move legacy key %q: %w", key.Key, err)
		}
	}
	if len(keys) > 0 {
		m.Self.Logger.Info("moved keys that start with the namespace marker", "keys", len(keys))
	}
	return nil
}

// withoutMoved removes the results of earlier moves from keys. A legacy key can look just like one,
// so the first member to get here, which has listed before any move, stores digests of those that do.
func (m *LegacyMover) withoutMoved(ctx context.Context, keys []kv.Ref) ([]kv.Ref, error) {
	digest := func(r kv.Ref) uint64 { return xxhash.Sum64(append([]byte(r.Version.String()), r.Key...)) }
	record := kv.Entry{Key: namespace.Internal.Key([]byte("upgrade/legacy-keys"))}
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
		return bytes.Equal(key.Key, record.Key) || namespace.Escaped(key.Key) && !legacy[digest(key)]
	}), result.Err
}

// move copies a key to its escaped form, unless that is newer, and then deletes it.
// namespaces says that clients have been using the escaped form.
func (m *LegacyMover) move(ctx context.Context, key kv.Ref, namespaces bool) error {
	escaped := namespace.ID(0).Key(key.Key)
	// The target is read first: if another member completes the move in between, the source is gone.
	to := m.Do(ctx, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: escaped}})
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
	}
	unchanged := func(e *kv.Entry) *kv.Condition { return &kv.Condition{Matches: true, Match: []kv.Version{e.Version}} }
	put := kv.Op{Verb: kv.Put, Entry: from.Entry, If: &kv.Condition{NoneMatchAny: true}}
	put.Key = escaped
	if to.Err == nil {
		put.If = unchanged(&to.Entry)
	}
	if namespaces {
		put.Version = kv.Version{} // the last backup lacks the key, and an incremental one would miss an old version
	}
	if from.Entry.Version.Compare(to.Entry.Version) > 0 || to.Err != nil && !namespaces {
		if err := m.Do(ctx, put).Err; err != nil {
			return err
		}
	}
	err := m.Do(ctx, kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key.Key}, If: unchanged(&from.Entry)}).Err
	if errors.Is(err, kv.ErrPrecondition) {
		return nil // another member has deleted it, or has written it and will move it
	}
	return err
}

package backup

import (
	"bytes"
	"context"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// maxKept is the size up to which Check keeps the records of OnlyKeys, so that a restore reads the backup only once.
const maxKept = 32 << 20

// Content holds the counts of records that [Backup.Check] found under a key prefix.
type Content struct {
	Records int64 // live keys
	Expired int64 // keys that have expired since the backup
	Invalid int64 // records that cannot be restored; those without a readable key count for every prefix
}

// OnlyDatabase returns a view of the backup whose Check, Restore and DryRun skip the keys of other databases.
func (b *Backup) OnlyDatabase(db int) *Backup {
	view := b.view()
	view.onlyDB = &db
	return view
}

// OnlyKeys returns a view of the backup whose Check, Restore and DryRun skip all other keys. It selects a key in
// every database, unless it is combined with [Backup.OnlyDatabase]. Without keys, it selects nothing.
func (b *Backup) OnlyKeys(keys ...string) *Backup {
	view := b.view()
	view.onlyKeys = map[string]bool{}
	for _, key := range keys {
		view.onlyKeys[key] = b.onlyKeys == nil || b.onlyKeys[key]
	}
	return view
}

// OnlyPrefixes returns a view of the backup whose Check, Restore and DryRun skip the keys that start with none of the
// prefixes. These may overlap. Without prefixes, it selects nothing.
func (b *Backup) OnlyPrefixes(prefixes ...string) *Backup {
	view := b.view()
	view.onlyPrefixes = append(slices.Clip(b.onlyPrefixes), slices.Clone(prefixes))
	return view
}

// UnmatchedPrefixes returns the prefixes of [Backup.OnlyPrefixes] under which the last successful Check of this view has
// found no live key. They are sorted and distinct.
func (b *Backup) UnmatchedPrefixes() []string {
	unmatched, _ := b.unmatched.Load().([]string)
	return slices.Clone(unmatched)
}

// selects reports whether the view includes a key.
func (b *Backup) selects(db namespace.ID, key []byte) bool {
	if b.onlyDB != nil && int(db) != *b.onlyDB {
		return false
	}
	if b.onlyKeys != nil && !b.onlyKeys[string(key)] {
		return false
	}
	matches := func(prefix string) bool { return bytes.HasPrefix(key, []byte(prefix)) }
	for _, prefixes := range b.onlyPrefixes {
		if !slices.ContainsFunc(prefixes, matches) {
			return false
		}
	}
	return true
}

// view returns a copy of b without the results of Check.
func (b *Backup) view() *Backup {
	return &Backup{
		Name: b.Name, Manifest: b.Manifest, Fault: b.Fault, Damage: b.Damage, Invalid: b.Invalid, Fallback: b.Fallback,
		target: b.target, onlyDB: b.onlyDB, onlyKeys: b.onlyKeys, onlyPrefixes: b.onlyPrefixes,
		after: b.after, understood: b.understood, denied: b.denied, resumed: b.resumed, marked: b.marked,
	}
}

// Check reads the backup and all its base backups, and counts the keys that start with prefix. It returns
// [ErrDamaged] if a file is corrupted, and records that at the target as [Verify] does.
func (b *Backup) Check(ctx context.Context, prefix string) (Content, error) {
	found, _, err := b.CheckKeys(ctx, prefix, 0)
	return found, err
}

// CheckKeys is like [Backup.Check], but also returns up to limit of the live keys, in the order of a restore.
func (b *Backup) CheckKeys(ctx context.Context, prefix string, limit int) (Content, []client.KeyName, error) {
	b.kept.Store([]record(nil))
	known := b.surveyed()
	for {
		found := tally{limit: limit, unmatched: slices.Concat(b.onlyPrefixes...)}
		if b.onlyKeys != nil && prefix == "" {
			found.kept = []record{}
		}
		finish := progress.Of(ctx).Start(stepVerify, 0, known.passes()*sizeOf(b.chain()))
		odd, err := b.values(ctx, prefix, known, found.add)
		finish()
		if err != nil {
			return found.Content, nil, err
		}
		b.irregular.Store(odd)
		if known != nil || len(odd.keys) == 0 {
			b.kept.Store(found.kept)
			slices.Sort(found.unmatched)
			b.unmatched.Store(slices.Compact(found.unmatched))
			return found.Content, found.keys, nil
		}
		known = odd
	}
}

// tally is the result of one pass of a check.
type tally struct {
	Content
	keys      []client.KeyName
	limit     int      // of keys
	kept      []record // copies of all records; nil if they are not wanted, or exceed maxKept
	keptBytes int
	unmatched []string // the prefixes that no live key has had so far
}

func (t *tally) add(r *record, expired bool) error {
	t.keptBytes += len(r.line)
	if t.keptBytes > maxKept {
		t.kept = nil
	}
	if t.kept != nil {
		clone := *r
		clone.line = bytes.Clone(r.line)
		t.kept = append(t.kept, clone)
	}
	switch {
	case r.invalid != nil:
		t.Invalid++
	case r.more: // a collection counts once
	case expired:
		t.Expired++
	default:
		t.Records++
		t.match(r)
		if len(t.keys) < t.limit {
			t.keys = append(t.keys, r.name())
		}
	}
	return nil
}

// match removes the prefixes of a record's key from the unmatched ones.
func (t *tally) match(r *record) {
	if len(t.unmatched) == 0 {
		return
	}
	_, key := namespace.Split([]byte(r.key))
	t.unmatched = slices.DeleteFunc(t.unmatched, func(prefix string) bool { return bytes.HasPrefix(key, []byte(prefix)) })
}

func (r *record) name() client.KeyName {
	db, key := namespace.Split([]byte(r.key))
	if !utf8.Valid(key) {
		return client.KeyName{DB: int(db), KeyB64: key}
	}
	return client.KeyName{DB: int(db), Key: string(key)}
}

// values calls visit for each selected record under prefix, except deletions and the backup lease. It reads the
// backup's chain, unless Check has kept the records. See read for known and the result.
func (b *Backup) values(ctx context.Context, prefix string, known *irregular, visit func(r *record, expired bool) error) (*irregular, error) {
	now := time.Now()
	visitSelected := func(r *record) error {
		if r.invalid != nil && r.key == "" {
			return visit(r, false)
		}
		db, key := namespace.Split([]byte(r.key))
		if !b.selects(db, key) {
			return nil
		}
		if r.deleted || r.key == LeaseKey || !bytes.HasPrefix(key, []byte(prefix)) {
			return nil
		}
		return visit(r, !r.expires.IsZero() && !r.expires.After(now))
	}
	kept, _ := b.kept.Load().([]record)
	if kept == nil {
		return b.read(ctx, known, visitSelected)
	}
	for i := range kept {
		if err := visitSelected(&kept[i]); err != nil {
			return nil, err
		}
	}
	return known, nil
}

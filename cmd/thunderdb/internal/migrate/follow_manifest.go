package migrate

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

const (
	// A manifest is compacted when it has doubled, and has grown by minGrowth more entries.
	minGrowth = 1_000_000
	// maxRemembered bounds the keys that a compaction or a sweep keeps in memory.
	maxRemembered = 250_000
)

// manifest is a list in the target that names every key which the import has created for one shard. A flush
// or a new snapshot deletes only these keys. It can also have duplicates, and keys that no longer exist.
// An entry is a database number, a space and a name. Only scan may run concurrently with other methods.
type manifest struct {
	target  *target
	name    string
	skipped *skipList // These keys of the shard are not in the target.
	length  int
	limit   int // Compaction starts above this length.

	// A compaction has yet to examine the first unexamined entries, and has seen those with these hashes.
	unexamined int
	seen       map[[sha256.Size]byte]bool

	mu     sync.Mutex // guards popped, and is held while entries are removed or read by index
	popped int
}

func openManifest(ctx context.Context, t *target, shard int) (*manifest, error) {
	skipped, err := openSkipList(ctx, t, shard)
	if err != nil {
		return nil, err
	}
	m := &manifest{target: t, name: manifestPrefix + itoa(shard), skipped: skipped}
	err = t.read(ctx, call(0, "LLEN", m.name), &m.length)
	m.markCompact()
	return m, err
}

func (k key) entry() string { return itoa(k.db) + " " + k.name }

func (m *manifest) markCompact() {
	m.limit = 2*m.length + minGrowth
	m.unexamined = 0
	m.seen = nil
}

// add records keys before they are loaded.
func (m *manifest) add(ctx context.Context, keys []key) error {
	if len(keys) == 0 {
		return nil
	}
	push := call(0, "RPUSH", m.name)
	for _, k := range keys {
		push.args = append(push.args, k.entry())
	}
	m.length += len(keys)
	m.markCompact()
	return m.target.do(ctx, split(push)...)
}

// commit applies ops, and records those of their keys that did not exist.
func (m *manifest) commit(ctx context.Context, keys []key, ops []op) error {
	all := make([]op, 0, len(keys)+len(ops))
	distinct := make(map[key]bool, len(keys))
	for _, k := range keys {
		if !distinct[k] {
			distinct[k] = true
			all = append(all, call(k.db, "recordMissing", k.name))
		}
	}
	recorded, err := m.target.commit(ctx, batch{ops: append(all, ops...), manifest: m.name, guarded: true})
	m.length += recorded
	return err
}

func (m *manifest) read(ctx context.Context, first, count int) ([]key, error) {
	var entries []client.String
	if err := m.target.read(ctx, call(0, "LRANGE", m.name, itoa(first), itoa(first+count-1)), &entries); err != nil {
		return nil, err
	}
	keys := make([]key, len(entries))
	for i, entry := range entries {
		number, name, _ := strings.Cut(string(entry), " ")
		db, err := parseDatabase(number)
		if err != nil || db >= namespace.Databases {
			return nil, fmt.Errorf("the list %s has the invalid entry %.64q", m.name, entry)
		}
		keys[i] = key{db, name}
	}
	return keys, nil
}

// scan visits every key that stays recorded, at least once.
func (m *manifest) scan(ctx context.Context, visit func(key)) error {
	for next := 0; ; next += pageKeys {
		m.mu.Lock()
		next = max(next, m.popped)
		keys, err := m.read(ctx, next-m.popped, pageKeys)
		m.mu.Unlock()
		for _, k := range keys {
			visit(k)
		}
		if len(keys) < pageKeys {
			return err
		}
	}
}

// pop removes the first count entries, and commits the ops for each key together with the removal of its entry.
func (m *manifest) pop(ctx context.Context, count int, opsFor func(key) []op) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	keys, err := m.read(ctx, 0, count)
	if err != nil {
		return err
	}
	perKey := make([][]op, len(keys))
	for i, k := range keys {
		perKey[i] = opsFor(k)
	}
	return inParts(perKey, func(part [][]op) error {
		ops := append(slices.Concat(part...), call(0, "LTRIM", m.name, itoa(len(part)), "-1"))
		recorded, err := m.target.commit(ctx, batch{ops: ops, manifest: m.name})
		if err != nil {
			return err
		}
		m.popped += len(part)
		m.length += recorded - len(part)
		return nil
	})
}

// deleteKeys deletes the recorded keys of a database, or of namespace.All.
func (m *manifest) deleteKeys(ctx context.Context, db int) error {
	defer m.markCompact()
	for left := m.length; left > 0; left -= pageKeys {
		err := m.pop(ctx, min(left, pageKeys), func(k key) []op {
			if db == namespace.All || db == k.db {
				return []op{call(k.db, "DEL", k.name)}
			}
			return []op{call(k.db, "record", k.name)}
		})
		if err != nil {
			return err
		}
	}
	return m.skipped.forget(ctx, db)
}

// clear deletes all recorded keys, and forgets all that was skipped.
func (m *manifest) clear(ctx context.Context) error {
	if err := m.deleteKeys(ctx, namespace.All); err != nil {
		return err
	}
	return m.skipped.forget(ctx, libraries)
}

// compact examines up to count entries if a compaction is due, and drops duplicates and deleted keys.
func (m *manifest) compact(ctx context.Context, count int) error {
	if m.unexamined == 0 && m.length > m.limit {
		m.unexamined = m.length
		m.seen = map[[sha256.Size]byte]bool{}
	}
	for count > 0 && m.unexamined > 0 {
		step := min(m.unexamined, count, pageKeys)
		if err := m.pop(ctx, step, m.keepOnce); err != nil {
			return err
		}
		count -= step
		m.unexamined -= step
		if m.unexamined == 0 {
			m.markCompact()
		}
	}
	return nil
}

func (m *manifest) keepOnce(k key) []op {
	hash := sha256.Sum256([]byte(k.entry()))
	if m.seen[hash] {
		return nil
	}
	if len(m.seen) == maxRemembered {
		clear(m.seen)
	}
	m.seen[hash] = true
	return []op{call(k.db, "recordExisting", k.name)}
}

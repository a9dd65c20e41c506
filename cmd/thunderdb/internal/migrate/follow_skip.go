package migrate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// With --skip-unsupported, each key is either copied exactly, or absent from the target and listed:
//
//   - A key is skipped when a write to it cannot be applied, or depends on a skipped key.
//   - It stops being skipped when the source deletes or replaces it.

// The databases of the keys that stand for other items.
const (
	libraries  = -2
	moduleData = -3
)

var errSkippedInput = errors.New("it depends on a skipped key")

// unstorableError is a failure that --skip-unsupported avoids.
type unstorableError struct{ error }

func (e unstorableError) Error() string {
	return e.error.Error() + "; add --skip-unsupported to leave out and list what cannot be stored"
}

// skipList holds the skipped keys of a shard, in memory and in a hash of the target. It is not safe for concurrent use.
type skipList struct {
	target *target
	name   string
	lines  map[string]string // Each key's ID maps to its name and the reason.
}

// skipID identifies a key of any length.
func (k key) skipID() string { return fmt.Sprintf("%d %.16x", k.db, sha256.Sum256([]byte(k.name))) }

func openSkipList(ctx context.Context, t *target, shard int) (*skipList, error) {
	l := &skipList{target: t, name: skippedPrefix + itoa(shard), lines: map[string]string{}}
	for cursor := "0"; ; {
		var pairs []client.String
		if err := t.read(ctx, call(0, "HSCAN", l.name, cursor, "COUNT", itoa(pageKeys)), &[]any{&cursor, &pairs}); err != nil {
			return nil, err
		}
		for pair := range slices.Chunk(pairs, 2) {
			l.lines[string(pair[0])] = string(pair[1])
		}
		if cursor == "0" {
			return l, nil
		}
	}
}

func (l *skipList) has(k key) bool { return len(l.lines) > 0 && l.lines[k.skipID()] != "" }

// forget removes the keys of a database, or of namespace.All. Function libraries stay, as in a flush.
func (l *skipList) forget(ctx context.Context, db int) error {
	p := l.plan()
	for id := range l.lines {
		in := func(db int) bool { return strings.HasPrefix(id, itoa(db)+" ") }
		if in(db) || (db == namespace.All && !in(libraries)) {
			p.unlist(id)
		}
	}
	return p.commit(ctx)
}

func (t *target) listSkipped(ctx context.Context, s state) error {
	for shard := range int(s.number(fieldShards)) {
		l, err := openSkipList(ctx, t, shard)
		if err != nil {
			return err
		}
		for _, line := range slices.Sorted(maps.Values(l.lines)) {
			t.say("not copied: %s", line)
		}
		t.skipped.Add(int64(len(l.lines)))
	}
	return nil
}

// plan collects the ops of a commit, and the changes that the commit makes to a skipList.
type plan struct {
	list    *skipList
	ops     []op
	keys    []key             // The ops may create these keys.
	changes map[string]string // These replace the list's lines, and an empty one removes its key.
}

func (l *skipList) plan() *plan { return &plan{list: l, changes: map[string]string{}} }

func (p *plan) anySkipped() bool { return len(p.list.lines)+len(p.changes) > 0 }

func (p *plan) skipped(k key) bool {
	if !p.anySkipped() {
		return false
	}
	if line, changed := p.changes[k.skipID()]; changed {
		return line != ""
	}
	return p.list.has(k)
}

func (p *plan) skip(k key, reason error) {
	if p.skipped(k) {
		return
	}
	line := fmt.Sprintf("%v: %v", k, reason)
	p.changes[k.skipID()] = line
	p.ops = append(p.ops, setState(fieldNeedsSkip, "1"), call(0, "HSET", p.list.name, k.skipID(), line))
	p.delete(k)
}

func (p *plan) delete(k key) {
	if k.check() == nil {
		p.ops = append(p.ops, call(k.db, "DEL", k.name))
	}
}

func (p *plan) unlist(id string) {
	p.changes[id] = ""
	p.ops = append(p.ops, call(0, "HDEL", p.list.name, id))
}

func (p *plan) unskip(keys []key) {
	for _, k := range keys {
		if p.skipped(k) {
			p.unlist(k.skipID())
		}
	}
}

// add adds a unit's ops, or skips the keys that it writes.
func (p *plan) add(u *unit) {
	refusal := u.refusal
	lacksInput := slices.ContainsFunc(u.inputs, p.skipped) || (u.patterns && p.anySkipped())
	if refusal == nil && lacksInput {
		refusal = errSkippedInput
	}
	p.unskip(u.removed)
	if refusal == nil {
		p.ops = append(p.ops, u.ops...)
		p.keys = append(p.keys, u.outputs...)
		p.unskip(u.outputs)
		return
	}
	outputs := u.outputs
	if u.pop != nil && outputs[0].check() == nil && !p.skipped(outputs[0]) {
		p.ops = append(p.ops, *u.pop)
		outputs = outputs[1:]
	}
	for _, k := range outputs {
		p.skip(k, refusal)
	}
	for _, k := range u.removed {
		p.delete(k)
	}
}

// commit applies a plan that has no units.
func (p *plan) commit(ctx context.Context) error {
	if err := p.list.target.do(ctx, p.ops...); err != nil {
		return err
	}
	p.committed()
	return nil
}

// committed updates the list in memory, after the ops were applied.
func (p *plan) committed() {
	for id, line := range p.changes {
		if line == "" {
			delete(p.list.lines, id)
			continue
		}
		p.list.lines[id] = line
		p.list.target.say("skipping %s", line)
	}
}

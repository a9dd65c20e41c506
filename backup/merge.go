package backup

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// The backups of a chain are sorted by partition and stored key, and are merged in one pass. Keys that
// do not fit that order are left out of the merge and read in a second pass, so that no record makes
// the others unreadable. Keys that start with the namespace marker are always among them, because
// their place depends on the release that wrote the backup.

// irregular holds the keys that cannot be merged. It is not modified once read has returned it.
type irregular struct {
	keys       map[string]bool
	incomplete map[keyIn]bool  // collections that lack parts
	misplaced  map[lineIn]bool // both neighbours wherever the order is broken
}

// passes returns how often [Backup.read] reads each file. x may be nil.
func (x *irregular) passes() int64 {
	if x == nil || len(x.keys) == 0 {
		return 1
	}
	return 3
}

type lineIn struct {
	backup *Backup
	number int64
}

type keyIn struct {
	backup *Backup
	key    string
}

// surveyed returns the irregular keys that Check has found, or nil.
func (b *Backup) surveyed() *irregular {
	known, _ := b.irregular.Load().(*irregular)
	return known
}

// ordered reports whether all releases agree on the place of a record.
func (r *record) ordered() bool { return r.key != "" && !namespace.Escaped([]byte(r.key)) }

// sorted is a reader that skips irregular keys.
type sorted struct {
	*reader
	last         record // the highest so far
	known, found *irregular
	visit        func(*record) error // for unreadable records
}

func (s *sorted) next(ctx context.Context) error {
	for {
		previous := s.now
		if err := s.reader.next(ctx); err != nil {
			return err
		}
		r := &s.now
		continues := r.continues(&previous)
		if previous.more && !continues {
			s.found.keys[previous.key] = true
			s.found.incomplete[keyIn{s.from, previous.key}] = true
		}
		if previous.ordered() && r.ordered() && previous.compare(r) > 0 {
			s.found.misplaced[lineIn{s.from, s.number - 1}] = true
			s.found.misplaced[lineIn{s.from, s.number}] = true
		}
		switch {
		case s.ended:
			return nil
		case r.invalid != nil:
			if err := s.visit(r); err != nil {
				return err
			}
			continue
		case continues:
		case r.part > 1:
			s.found.keys[r.key] = true
			s.found.incomplete[keyIn{s.from, r.key}] = true
		case !r.ordered(), s.last.line != nil && s.last.compare(r) >= 0:
			s.found.keys[r.key] = true
		default:
			s.last = *r
		}
		if !s.found.keys[r.key] && !s.known.keys[r.key] {
			return nil
		}
	}
}

// read calls visit for each key in the backup's chain, with the newest record or each of its parts,
// and for each invalid record. The record is valid during visit only.
//
// It returns the irregular keys. If there are any, the visits are right only if known is the result
// of an earlier call.
func (b *Backup) read(ctx context.Context, known *irregular, visit func(*record) error) (*irregular, error) {
	found := &irregular{map[string]bool{}, map[keyIn]bool{}, map[lineIn]bool{}}
	if known == nil {
		known = &irregular{}
	}
	var all []*sorted // the newest first
	for _, part := range b.chain() {
		r, err := newReader(part)
		if err != nil {
			return nil, err
		}
		defer r.text.Close()
		s := &sorted{reader: r, known: known, found: found, visit: visit}
		if err := s.next(ctx); err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	if err := merge(ctx, all, visit); err != nil {
		return nil, err
	}
	seen := map[string]*Backup{}
	for _, part := range b.chain() {
		for _, misplaced := range []bool{false, true} { // if a key occurs twice, the record that is in its place wins
			if err := known.read(ctx, part, misplaced, seen, visit); err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

func merge(ctx context.Context, all []*sorted, visit func(*record) error) error {
	for {
		var first *sorted
		for _, r := range all {
			if !r.ended && (first == nil || r.now.compare(&first.now) < 0) {
				first = r
			}
		}
		if first == nil {
			return nil
		}
		newest := first.now
		for _, r := range all {
			for !r.ended && r.now.compare(&newest) == 0 {
				if r == first {
					if err := visit(&r.now); err != nil {
						return err
					}
				}
				if err := r.next(ctx); err != nil {
					return err
				}
			}
		}
	}
}

// read visits the records of irregular keys in one backup's own files, either the misplaced ones or
// the others. seen holds the backup from which each key was taken.
func (x *irregular) read(ctx context.Context, b *Backup, misplaced bool, seen map[string]*Backup, visit func(*record) error) error {
	if len(x.keys) == 0 {
		return nil
	}
	r, err := newReader(b)
	if err != nil {
		return err
	}
	defer r.text.Close()
	for taken := false; ; {
		previous := r.now
		if err := r.next(ctx); err != nil || r.ended {
			return err
		}
		var invalid error
		switch key := r.now.key; {
		case r.now.continues(&previous):
		case r.now.invalid != nil, !x.keys[key], x.misplaced[lineIn{b, r.number}] != misplaced:
			taken = false
		case seen[key] == b && !x.incomplete[keyIn{b, key}]:
			taken = false
			invalid = errRepeated
		case seen[key] != nil:
			taken = false
		case x.incomplete[keyIn{b, key}]:
			seen[key] = b
			taken = false
			invalid = errParts
		default:
			seen[key] = b
			taken = true
		}
		if invalid != nil {
			invalid = fmt.Errorf("backup %s: key %q: %w", b.Name, namespace.ClientKey([]byte(r.now.key)), invalid)
			err = visit(&record{key: r.now.key, invalid: invalid})
		} else if taken {
			err = visit(&r.now)
		}
		if err != nil {
			return err
		}
	}
}

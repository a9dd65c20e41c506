package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// A backup reads only some files of a large chain, so it must learn of the damage that others have found:
//
//  1. A reader that finds damage in a backup leaves a mark in its folder. A read that may succeed another time is no damage.
//  2. No backup extends a chain with a mark, and retention removes nothing in favor of one.
//  3. A mark does not keep a backup from being chosen or restored, because its files may have been repaired since.
//  4. Only [Verify] removes a mark, after it has read the whole backup.
//  5. A [Schedule] also remembers what its retention has found, because the target may have refused the mark.

// damagedName is the mark. It holds the cause as text. The manifest of format 1 admits no new member.
const damagedName = "DAMAGED"

// markDamaged records damage at the target. A failure is only a warning, because readers need no permission to write.
func (b *Backup) markDamaged(ctx context.Context, cause error) {
	writing, cancel := cleanupContext(ctx)
	defer cancel()
	if err := b.target.Put(writing, b.Name+"/"+damagedName, []byte(cause.Error())); err != nil {
		warning.Add(ctx, fmt.Sprintf("cannot record that backup %s is damaged, so the next backup may build on it; "+
			"run `thunderdb backup TARGET --whole`: %v", b.Name, err))
	}
}

// unmark removes the mark of a backup that has proved intact.
func (b *Backup) unmark(ctx context.Context) {
	if !b.marked {
		return
	}
	if err := b.target.Remove(ctx, b.Name+"/"+damagedName); err != nil {
		warning.Add(ctx, fmt.Sprintf("backup %s is intact, but stays marked as damaged, so no backup will build on it: %v", b.Name, err))
		return
	}
	b.marked = false
}

// checkMarks returns [ErrDamaged] if any of the backups had a mark when it was listed.
func checkMarks(backups []*Backup) error {
	i := slices.IndexFunc(backups, func(b *Backup) bool { return b.marked })
	if i < 0 {
		return nil
	}
	return markError{backups[i].Name}
}

// describeMarks sets the Damage of each backup from the marks in its chain.
func describeMarks(all []*Backup) {
	for _, b := range all {
		b.Damage = ""
		if err := checkMarks(b.chain()); err != nil {
			b.Damage = err.Error()
		}
	}
}

// provesDamage reports whether the error of a read shows that a file is damaged.
func provesDamage(err error) bool {
	return errors.Is(err, ErrDamaged) || oserr.UnreadableData(err)
}

// finding is damage that is remembered in memory. The zero value is none.
type finding struct {
	whole string // the name of the chain's full backup
	cause error
}

// in returns the cause if the damage is in the chain of b, and otherwise nil.
func (f finding) in(b *Backup) error {
	if b.root().Name != f.whole {
		return nil
	}
	return f.cause
}

// markError is the error for a backup with a mark. It matches ErrDamaged.
type markError struct{ backup string }

func (e markError) Error() string {
	return fmt.Sprintf("an earlier check has found damage in backup %s; its file %s has the details", e.backup, damagedName)
}

func (markError) Unwrap() error { return ErrDamaged }

package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// A backup reads only some files of a large chain, so it must learn of the damage that others have found:
//
//  1. Whoever finds damage in a backup leaves a mark in its folder. A read that may succeed another time is no damage.
//  2. No backup extends a chain with a mark, and retention removes nothing in favor of one.
//  3. A mark does not keep a backup from being chosen or restored, because its files may have been repaired since.
//  4. Only [Verify] removes a mark, after it has read the whole backup.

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

// markError is the error for a backup with a mark. It matches ErrDamaged.
type markError struct{ backup string }

func (e markError) Error() string {
	return fmt.Sprintf("an earlier check has found damage in backup %s; its file %s has the details", e.backup, damagedName)
}

func (markError) Unwrap() error { return ErrDamaged }

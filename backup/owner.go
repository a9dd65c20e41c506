package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// Only its owner can read a backup. An operator who works as root shares the target with a service that does not, so
// root gives the files and folders that it creates to the owner of the target.

type owner struct{ user, group int }

const rootUser = 0

// inheritOwner gives the target's owner a file or folder that root has just created. A failure is only a warning,
// because root can still restore the backup.
func (d dir) inheritOwner(ctx context.Context, name string, f *os.File) {
	if os.Geteuid() != rootUser {
		return
	}
	err := d.chown(name, f)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err // Without the path, all files share one warning.
	}
	if err != nil {
		warning.Add(ctx, fmt.Sprintf("cannot give the backup to the owner of %s, who may be unable to read it: %v; take backups as that user", d, err))
	}
}

// chown changes the open file, and only if it is inside the target, whose owner can replace any name with a link.
func (d dir) chown(name string, f *os.File) error {
	root, err := os.OpenRoot(d.path(""))
	if err != nil {
		return err
	}
	defer root.Close()
	target, targetErr := root.Stat(".")
	opened, openedErr := f.Stat()
	if err := errors.Join(targetErr, openedErr); err != nil {
		return err
	}
	want := ownerOf(target)
	if want.user == rootUser || want.user == ownerOf(opened).user {
		return nil
	}
	if named, err := root.Lstat(name); err != nil || !os.SameFile(named, opened) {
		return errors.New("its folder was replaced")
	}
	return f.Chown(want.user, want.group)
}

// sameOwner reports whether two names exist and belong to the same user.
func (d dir) sameOwner(a, b string) bool {
	first, firstErr := os.Lstat(d.path(a))
	second, secondErr := os.Lstat(d.path(b))
	return firstErr == nil && secondErr == nil && ownerOf(first).user == ownerOf(second).user
}

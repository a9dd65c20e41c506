package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// Only its owner can read a backup. An operator who works as root shares the target with a service that does not, so
// root gives the files and folders that it creates to the owner of the target. It gives a target that it creates to
// the owner of the parent directory, unless that directory is shared.

type owner struct{ user, group int }

const rootUser = 0

// creatingAsRoot keeps concurrent writes out of a new directory until it has its owner, which they would otherwise
// fail to inherit. It is global because several targets can name one directory.
var creatingAsRoot sync.Mutex

// isShared reports whether d has the sticky bit, like /tmp. Its owner has no claim to what others store there.
func (d dir) isShared() bool {
	info, err := os.Stat(d.path(""))
	return err == nil && info.Mode()&fs.ModeSticky != 0
}

// inheritOwner gives the owner of d a file or folder that root has just created. A failure is only a warning,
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

// chown changes the open file, and only if it is inside d, whose owner can replace any name with a link. A folder
// must also be empty, because that owner can rename an older one into its place.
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
	if opened.IsDir() {
		if _, err := f.ReadDir(1); !errors.Is(err, io.EOF) {
			return errors.New("its new folder is not empty")
		}
	}
	return f.Chown(want.user, want.group)
}

// sameOwner reports whether two names exist and belong to the same user.
func (d dir) sameOwner(a, b string) bool {
	first, firstErr := os.Lstat(d.path(a))
	second, secondErr := os.Lstat(d.path(b))
	return firstErr == nil && secondErr == nil && ownerOf(first).user == ownerOf(second).user
}

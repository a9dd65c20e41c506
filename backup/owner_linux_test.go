package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/thunderdb/thunderdb/internal/base/warning"
)

const serviceID = 990

func giveToService(t *testing.T, d dir) {
	t.Helper()
	if os.Geteuid() != rootUser || os.Chown(string(d), serviceID, serviceID) != nil {
		t.Skip("this user cannot change the owner of a file")
	}
}

// wantOwner checks a directory and everything in it.
func wantOwner(t *testing.T, top string, user int) {
	t.Helper()
	must(t, filepath.Walk(top, func(name string, info fs.FileInfo, err error) error {
		if err == nil && ownerOf(info).user != user {
			t.Errorf("%s belongs to %+v, want user %d", name, ownerOf(info), user)
		}
		return err
	}))
}

func TestBackupsOfRootBelongToTheOwnerOfTheTarget(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.interrupt(false) // The resumed backup must not link to these files of root.
	giveToService(t, f.at.dir)
	f.mustSave()
	f.wantCurrent(true)
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(string(f.at.dir), link))
	backUp(t, f.db, dir(link), true)
	wantOwner(t, string(f.at.dir), serviceID)
}

func TestOwnerIsNotChangedThroughALink(t *testing.T) {
	t.Parallel()
	at := dir(t.TempDir())
	giveToService(t, at)
	outside := t.TempDir()
	must(t, os.Symlink(outside, at.path("link")))
	must(t, at.Put(t.Context(), "link/file", nil))
	must(t, at.Put(t.Context(), "link/folder/file", nil))
	wantOwner(t, outside, rootUser)
}

func TestRefusedChownIsAWarning(t *testing.T) {
	t.Parallel()
	at := dir(t.TempDir())
	giveToService(t, at)
	must(t, os.Chmod(filepath.Dir(string(at)), 0o755))
	must(t, os.Chmod(string(at), 0o777))
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	must(t, syscall.Setfsuid(65534)) // NFS with root_squash treats root like this.
	defer syscall.Setfsuid(rootUser)
	var warnings warning.List
	must(t, at.Put(warnings.Attach(t.Context()), "folder/file", nil))
	wantOneWarning(t, &warnings, "operation not permitted")
}

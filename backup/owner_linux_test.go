package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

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
	var ofNewTarget warning.List
	must(t, dir(at.path("new")).Put(ofNewTarget.Attach(t.Context()), "folder/file", nil))
	wantOneWarning(t, &ofNewTarget, "operation not permitted")
}

func TestTargetThatRootCreatesBelongsToTheOwnerOfItsParent(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	giveToService(t, dir(parent))
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(parent, link))
	working, err := syscall.Getwd() // Unlike os.Getwd, it resolves links.
	must(t, err)
	relative, err := filepath.Rel(working, parent)
	must(t, err)
	for _, target := range []string{parent + "/plain", parent + "/slashes//", parent + "/dot/.", relative + "/relative", link + "/linked"} {
		must(t, dir(target).Put(t.Context(), "several/levels/file", nil))
	}
	wantOwner(t, parent, serviceID)
}

func TestConcurrentFirstWritesAllInheritTheOwner(t *testing.T) {
	t.Parallel()
	parent := dir(t.TempDir())
	giveToService(t, parent)
	for round := range 100 {
		at := dir(parent.path(fmt.Sprint(round)))
		var writing errgroup.Group
		for folder := range 4 {
			writing.Go(func() error { return at.prepare(t.Context(), fmt.Sprint(folder)) })
		}
		must(t, writing.Wait())
	}
	wantOwner(t, string(parent), serviceID)
}

func TestRootKeepsAnExistingTarget(t *testing.T) {
	t.Parallel()
	parent := dir(t.TempDir())
	giveToService(t, parent)
	must(t, os.Mkdir(parent.path("old"), 0o700))
	must(t, os.Symlink("old", parent.path("link")))
	must(t, dir(parent.path("link")).Put(t.Context(), "first/file", nil))
	must(t, dir(parent.path("old")).Put(t.Context(), "second/file", nil))
	wantOwner(t, parent.path("old"), rootUser)
}

func TestRootKeepsATargetInASharedDirectory(t *testing.T) {
	t.Parallel()
	parent := dir(t.TempDir())
	giveToService(t, parent)
	must(t, os.Chmod(string(parent), fs.ModeSticky|0o777))
	must(t, dir(parent.path("new")).Put(t.Context(), "folder/file", nil))
	wantOwner(t, parent.path("new"), rootUser)
}

func TestTargetIsNotCreatedBelowAMissingParentOrThroughALink(t *testing.T) {
	t.Parallel()
	parent := dir(t.TempDir())
	must(t, os.Symlink("missing", parent.path("link")))
	for _, name := range []string{"missing/new", "missing/levels/new", "link", "link/new"} {
		if err := dir(parent.path(name)).Put(t.Context(), "folder/file", nil); err == nil {
			t.Errorf("Put in %s succeeded, want an error", name)
		}
		if _, err := os.Stat(parent.path("missing")); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("after a Put in %s, Stat of the missing directory = %v, want %v", name, err, fs.ErrNotExist)
		}
	}
}

// The owner of the parent can replace a directory after root has created it, and before root opens it.
func TestRootKeepsWhatReplacesANewDirectory(t *testing.T) {
	t.Parallel()
	parent := dir(t.TempDir())
	giveToService(t, parent)
	outside := t.TempDir()
	must(t, os.Symlink(outside, parent.path("link")))
	must(t, os.MkdirAll(parent.path("renamed/private"), 0o700))
	for name, want := range map[string]string{"link": "was replaced", "renamed": "is not empty"} {
		f, err := os.Open(parent.path(name))
		must(t, err)
		var warnings warning.List
		parent.inheritOwner(warnings.Attach(t.Context()), name, f)
		must(t, f.Close())
		wantOneWarning(t, &warnings, want)
	}
	wantOwner(t, outside, rootUser)
	wantOwner(t, parent.path("renamed"), rootUser)
}

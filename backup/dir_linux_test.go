package backup

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestSymlinkedTargetAndBackupFolder(t *testing.T) {
	t.Parallel()
	db, root := startNode(t), t.TempDir()
	put(t, db, "k", "v")
	at, archive := dir(filepath.Join(root, "link")), filepath.Join(root, "archive")
	must(t, os.Symlink("real", string(at)))
	if _, err := Save(t.Context(), db, at, false); err == nil || !strings.Contains(err.Error(), "symbolic link") {
		t.Errorf("with a dangling link: %v", err)
	}
	must(t, os.Mkdir(filepath.Join(root, "real"), 0o700))
	must(t, os.Symlink(".", at.path("loop")))
	base, next := backUp(t, db, at, false), backUp(t, db, at, false)
	must(t, os.Rename(at.path(base.Name), archive))
	must(t, os.Symlink(archive, at.path(base.Name)))
	wantRestorable(t, at, next.Name, 1)

	if removed, err := backUp(t, db, at, true).Prune(t.Context(), time.Nanosecond); err != nil || len(removed) != 2 {
		t.Errorf("removed %v: %v", removed, err)
	}
	if left, err := os.ReadDir(archive); len(left) != 2 {
		t.Errorf("retention removed files outside the target, leaving %v: %v", left, err)
	}
}

func TestListSkipsUnreadableDirectoriesButNotBackups(t *testing.T) {
	t.Parallel()
	at := dir(t.TempDir())
	must(t, os.Chmod(filepath.Dir(string(at)), 0o755))
	must(t, os.Chmod(string(at), 0o755))
	must(t, os.Mkdir(at.path("lost+found"), 0))
	must(t, os.Mkdir(at.path(nameFormat), 0))
	if os.Getuid() == 0 { // root reads everything, so drop that privilege on this thread
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		must(t, syscall.Setfsuid(65534))
		defer syscall.Setfsuid(0)
	}
	if names, err := at.List(t.Context()); err != nil || !slices.Equal(names, []string{nameFormat + "/" + manifestName}) {
		t.Errorf("listed %v: %v", names, err)
	}
}

func TestSyncDirToleratesFileSystemsWithoutIt(t *testing.T) {
	t.Parallel()
	must(t, syncDir("/proc")) // fsync returns EINVAL
}

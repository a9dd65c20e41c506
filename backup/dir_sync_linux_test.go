package backup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestPutSyncsAFileBeforeRenamingIt(t *testing.T) {
	t.Parallel()
	at := dir(t.TempDir())
	must(t, at.Put(t.Context(), "folder/file", []byte("synced")))
	testenv.ForbidSyscall(t, syscall.SYS_FSYNC)
	if err := at.Put(t.Context(), "folder/file", []byte("not synced")); !errors.Is(err, syscall.EPERM) {
		t.Errorf("got %v, want the error of fsync", err)
	}
	got, err := at.Get(t.Context(), "folder/file")
	must(t, err)
	if string(got) != "synced" {
		t.Errorf("the file has %q, want its earlier content", got)
	}
}

// A directory without read permission accepts new files, but cannot be opened for a sync.
func TestPutFailsUnlessItSyncsTheDirectories(t *testing.T) {
	t.Parallel()
	for name, unreadable := range map[string]string{"target": "", "folder": "folder"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			parent := t.TempDir()
			must(t, os.Chmod(filepath.Dir(parent), 0o755))
			must(t, os.Chmod(parent, 0o777))
			if os.Getuid() == 0 { // Permissions do not apply to root.
				runtime.LockOSThread()
				defer runtime.UnlockOSThread()
				must(t, syscall.Setfsuid(65534))
				defer syscall.Setfsuid(0)
			}
			at := dir(filepath.Join(parent, "target"))
			must(t, at.Put(t.Context(), "folder/first", nil))
			must(t, os.Chmod(at.path(unreadable), 0o300))
			defer os.Chmod(at.path(unreadable), 0o700)
			if err := at.Put(t.Context(), "folder/second", nil); !errors.Is(err, fs.ErrPermission) {
				t.Errorf("got %v, want %v", err, fs.ErrPermission)
			}
		})
	}
}

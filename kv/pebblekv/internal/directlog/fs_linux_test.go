package directlog

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestLogWorksWhenASystemCallIsForbidden(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]uint32{
		"eventfd": unix.SYS_EVENTFD2, "io_setup": unix.SYS_IO_SETUP, "io_submit": unix.SYS_IO_SUBMIT, "io_getevents": unix.SYS_IO_GETEVENTS,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "1.log")
			testenv.ForbidSyscall(t, call)
			fs := New()
			defer fs.Close()
			f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			for _, p := range []string{"a", "b", "c"} {
				if err := appendAndSync(f, []byte(p)); err != nil {
					t.Fatal(err)
				}
			}
			if got, err := os.ReadFile(path); err != nil || !bytes.HasPrefix(got, []byte("abc")) {
				t.Errorf("the file has %.4q: %v; want it to start with abc", got, err)
			}
			if l, direct := f.(*log); direct && l.mode != syncAlwaysCached {
				t.Error("the log still syncs directly")
			}
		})
	}
}

// Without O_DSYNC, a direct write can stay in the disk's volatile cache. A simulated power cut does not show that.
func TestDirectLogIsOpenedForSynchronousWrites(t *testing.T) {
	t.Parallel()
	fs := New()
	defer fs.Close()
	f, err := fs.Create(filepath.Join(t.TempDir(), "1.log"), vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	l, direct := f.(*log)
	if !direct {
		t.Skip("a direct log needs asynchronous I/O, and a temporary directory on ext4 or XFS")
	}
	flags, err := unix.FcntlInt(uintptr(l.direct.(*directFile).fd), unix.F_GETFL, 0)
	if err != nil {
		t.Fatal(err)
	}
	const want = unix.O_DIRECT | unix.O_DSYNC
	if flags&want != want {
		t.Errorf("the flags are %#o, want them to include %#o", flags, want)
	}
}

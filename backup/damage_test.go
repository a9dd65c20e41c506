package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// largeChain is a chain of two backups that its saver checks in rotation.
type largeChain struct {
	*flaky
	whole *Backup
	// file is a file of the full backup that the rotation does not reach during the test.
	file string
}

func newLargeChain(t *testing.T) largeChain {
	t.Helper()
	c := largeChain{flaky: newFlaky(t)}
	c.saver.smallChain = 0
	c.whole = c.mustSave()
	c.mustSave()
	dueSoon := dueBetween(c.whole.Began, time.Now().Add(time.Hour))
	c.file = c.whole.Files[slices.IndexFunc(c.whole.Files, func(f File) bool { return !dueSoon(&f) })].Name
	return c
}

// failingReads is a directory in which the first reads of a file fail.
type failingReads struct {
	dir
	name     string
	err      error
	failures atomic.Int64
}

func (d *failingReads) Get(ctx context.Context, name string) ([]byte, error) {
	if name == d.name && d.failures.Add(-1) >= 0 {
		return nil, &fs.PathError{Op: "read", Path: name, Err: d.err}
	}
	return d.dir.Get(ctx, name)
}

func TestBackupAfterKnownDamageIsFull(t *testing.T) {
	t.Parallel()
	for name, find := range map[string]func(*testing.T, largeChain) error{
		"verify": func(t *testing.T, c largeChain) error {
			all, err := Verify(t.Context(), c.at)
			must(t, err)
			return errors.New(all[0].Fault)
		},
		"restore": func(t *testing.T, c largeChain) error {
			_, err := newest(t, c.at).OnlyDatabase(0).Restore(t.Context(), c.db, "", Missing, nil)
			return err
		},
		"periodic check": func(t *testing.T, c largeChain) error {
			return verifyChecksums(t.Context(), newest(t, c.at).chain(), allFiles)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newLargeChain(t)
			rewrite(t, c.whole, c.file, flipBit)
			if err := find(t, c); err == nil || !strings.Contains(err.Error(), c.file) {
				t.Fatalf("the damage was not found: %v", err)
			}
			next := c.mustSave()
			if next.After != "" || !strings.Contains(next.Fallback, c.whole.Name) {
				t.Errorf("the next backup follows %q: %s", next.After, next.Fallback)
			}
			wantRestorable(t, c.at, next.Name, flakyKeys)
			if after := c.mustSave().After; after != next.Name {
				t.Errorf("the one after that follows %q, want %s", after, next.Name)
			}
		})
	}
}

func TestOnlyALastingDiskErrorCountsAsDamage(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		err      error
		failures int64
		isDamage bool
	}{
		"one I/O error":       {syscall.EIO, 1, false},
		"lasting I/O errors":  {syscall.EIO, 100, true},
		"no permission":       {fs.ErrPermission, 100, false},
		"an outage":           {outageError{errors.New("503")}, 100, false},
		"removed by pruning":  {fs.ErrNotExist, 100, false},
		"too many open files": {syscall.EMFILE, 100, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newLargeChain(t)
			failing := &failingReads{dir: c.at.dir, name: c.whole.Name + "/" + c.file, err: test.err}
			failing.failures.Store(test.failures)
			_, err := Verify(t.Context(), failing)
			must(t, err)
			if next := c.mustSave(); (next.After == "") != test.isDamage {
				t.Errorf("the next backup follows %q: %s", next.After, next.Fallback)
			}
		})
	}
}

func TestRepairedBackupIsRestoredAndExtended(t *testing.T) {
	t.Parallel()
	c := newLargeChain(t)
	head := newest(t, c.at).Name
	rewrite(t, c.whole, c.file, flipBit)
	_, err := Verify(t.Context(), c.at)
	must(t, err)
	rewrite(t, c.whole, c.file, flipBit)
	wantRestorable(t, c.at, head, flakyKeys)

	_, err = Verify(t.Context(), c.at)
	must(t, err)
	if next := c.mustSave(); next.After != head {
		t.Errorf("the next backup follows %q: %s", next.After, next.Fallback)
	}
}

func TestVerifierWithoutWriteAccessSaysWhatToDo(t *testing.T) {
	t.Parallel()
	c := newLargeChain(t)
	rewrite(t, c.whole, c.file, flipBit)
	readOnly := &hookedDir{dir: c.at.dir, beforePut: func(string) error { return fs.ErrPermission }}
	var warnings warning.List
	all, err := Verify(warnings.Attach(t.Context()), readOnly)
	must(t, err)
	if said := strings.Join(warnings.All(), "\n"); !strings.Contains(all[0].Fault, "checksum") || !strings.Contains(said, "--whole") {
		t.Errorf("the fault is %q, and the warnings are %q", all[0].Fault, said)
	}
}

// The checksums of such a backup are right, so only its mark shows the damage.
func TestUndecodableBackupIsNeitherExtendedNorKeptInsteadOfAGoodOne(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	put(t, db, "k", "v")
	good := backUp(t, db, at, true)
	bad := backUp(t, db, at, true)
	garbage := []byte("this is not zstd")
	bad.Files[0].Bytes = int64(len(garbage))
	bad.Files[0].SHA256 = fmt.Sprintf("%x", sha256.Sum256(garbage))
	must(t, bad.put(t.Context(), fileName(1), garbage))
	must(t, bad.writeManifest(t.Context()))
	saving := &saver{db: db}
	must(t, saving.saveReceipt(t.Context(), bad, ticketOf(t, saving, bad)))
	_, err := Verify(t.Context(), at)
	must(t, err)

	if removed, err := Prune(t.Context(), at, time.Nanosecond); !errors.Is(err, ErrDamaged) || len(removed) > 0 {
		t.Errorf("removed %v, although only %s is intact: %v", removed, good.Name, err)
	}
	s := &Schedule{Target: at, Every: time.Nanosecond, Connect: func() (*client.Client, error) { return db, nil }, Logger: hclog.NewNullLogger()}
	next, _, err := s.saveIfDue(t.Context())
	must(t, err)
	wantRestorable(t, at, next.Name, 1)
	_, err = next.Prune(t.Context(), time.Nanosecond)
	must(t, err)
	if _, err := os.Stat(at.path(good.Name)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the new full backup has not replaced the old one: %v", err)
	}
}

func TestScheduleEndsAChainWhoseDamageItCannotRecord(t *testing.T) {
	t.Parallel()
	c := newFlaky(t)
	backUp(t, c.db, c.at, true) // Retention verifies the next chain before it removes this one.
	whole := backUp(t, c.db, c.at, true)
	head := backUp(t, c.db, c.at, false)
	rewrite(t, whole, fileName(1), flipBit)
	c.at.beforePut = func(name string) error {
		if strings.HasSuffix(name, damagedName) {
			return fs.ErrPermission
		}
		return nil
	}
	s := &Schedule{
		Target: c.at, Every: time.Hour, Keep: time.Nanosecond, Logger: hclog.NewNullLogger(),
		Connect: func() (*client.Client, error) { return c.db, nil },
	}
	if err := s.prune(t.Context(), head); !errors.Is(err, ErrDamaged) {
		t.Fatalf("retention has not found the damage: %v", err)
	}
	// With the file intact again, only the schedule's memory ends the chain, as if the rotation had skipped that file.
	rewrite(t, whole, fileName(1), flipBit)
	next, taken, err := s.saveIfDue(t.Context())
	must(t, err)
	if !taken || next.After != "" || !strings.Contains(next.Fallback, whole.Name) {
		t.Fatalf("taken is %t, and the newest backup follows %q: %s", taken, next.After, next.Fallback)
	}
	s.Every = time.Nanosecond
	last, _, err := s.saveIfDue(t.Context())
	must(t, err)
	if last.After != next.Name {
		t.Errorf("the one after that follows %q, want %s", last.After, next.Name)
	}
}

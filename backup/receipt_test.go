package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/server"
)

func ticketOf(t *testing.T, s *saver, b *Backup) string {
	t.Helper()
	proof := continuing(nil)
	must(t, s.probe(backupproto.With(t.Context(), proof), b))
	return proof.Ticket
}

// diskNode is a cluster of one that can return to a snapshot.
type diskNode struct {
	t    *testing.T
	dir  string
	db   *client.Client
	node *server.Server
	stop func()
}

func startDiskNode(t *testing.T) *diskNode {
	n := &diskNode{t: t, dir: filepath.Join(t.TempDir(), "store")}
	n.start()
	return n
}

func (n *diskNode) start() {
	n.t.Helper()
	s, err := server.New(server.Config{Name: "n1", Store: server.Store{URL: "disk:" + n.dir}, Limits: server.Limits{Memory: 256 << 20}})
	must(n.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	n.node = s
	n.db, err = client.New(s.HTTPAddr())
	must(n.t, err)
	n.stop = sync.OnceFunc(func() {
		n.db.Close()
		cancel()
		must(n.t, <-ended)
	})
	n.t.Cleanup(n.stop)
	must(n.t, s.AwaitReady(ctx))
}

// snapshot copies the store during a restart, and returns the function that restores the copy.
func (n *diskNode) snapshot() (rollBack func()) {
	copied := filepath.Join(n.t.TempDir(), "snapshot")
	n.stop()
	must(n.t, os.CopyFS(copied, os.DirFS(n.dir)))
	n.start()
	return func() {
		n.stop()
		must(n.t, os.RemoveAll(n.dir))
		must(n.t, os.Rename(copied, n.dir))
		n.start()
	}
}

// wantNextBackup takes an ordinary backup, and checks its kind and that it restores the live data.
func wantNextBackup(t *testing.T, db *client.Client, at Target, incremental bool) {
	t.Helper()
	if b := backUp(t, db, at, false); (b.After != "") != incremental {
		t.Errorf("the backup follows %q (%s), want incremental: %t", b.After, b.Fallback, incremental)
	}
	other := startNode(t)
	restoreAll(t, newest(t, at), other)
	if got, want := export(t, other), export(t, db); got != want {
		t.Errorf("restored\n%s\nwant\n%s", got, want)
	}
}

func TestBackupAfterARollbackIsFull(t *testing.T) {
	t.Parallel()
	n := startDiskNode(t)
	at := dir(t.TempDir())
	elsewhere := dir(t.TempDir())
	put(t, n.db, "account", "100")
	backUp(t, n.db, at, false)
	backUp(t, n.db, elsewhere, false)
	rollBack := n.snapshot()
	put(t, n.db, "mistake", "1")
	wantNextBackup(t, n.db, at, true)
	rollBack()
	wantNextBackup(t, n.db, elsewhere, true) // That chain has seen nothing after the snapshot.
	wantNextBackup(t, n.db, at, false)
	wantNextBackup(t, n.db, at, true)
}

func TestBackupIsNotResumedAfterARollback(t *testing.T) {
	t.Parallel()
	n := startDiskNode(t)
	rollBack := n.snapshot()
	for i := range 20 {
		put(t, n.db, fmt.Sprint("mistake", i), "1")
	}
	f := &flaky{t: t, at: &hookedDir{dir: dir(t.TempDir())}}
	var err error
	f.saver, err = newSaver(t.Context(), n.db, f.at)
	must(t, err)
	f.saver.fileSize = 1
	f.saver.checkpointFiles = 2
	f.interrupt(false)
	rollBack()
	put(t, n.db, "account", "100")
	wantNextBackup(t, n.db, f.at, false)
}

func TestNoReceiptForAnExportBeforeARestart(t *testing.T) {
	t.Parallel()
	n := startDiskNode(t)
	b := backUp(t, n.db, dir(t.TempDir()), false)
	ticket := ticketOf(t, &saver{db: n.db}, b)
	n.stop()
	n.start()
	s := saver{db: n.db}
	if err := s.saveReceipt(t.Context(), b, ticket); !errors.Is(err, client.ErrSince) {
		t.Errorf("got %v, want a refusal", err)
	}
	if err := s.saveReceipt(t.Context(), b, "nonsense"); !errors.Is(err, client.ErrBadRequest) {
		t.Errorf("got %v for a malformed ticket", err)
	}
}

func TestBackupAfterAnImportOfOldVersionsIsFull(t *testing.T) {
	t.Parallel()
	const record = `{"key":%q,"value":"0","version":"0190000000000001-0000000000000007"}` + "\n"
	db := startNode(t)
	at := dir(t.TempDir())
	backUp(t, db, at, false)
	records, input := io.Pipe()
	defer input.Close()
	imported := make(chan error, 1)
	go func() {
		_, err := db.Import(t.Context(), client.NDJSON, records, nil, client.IfNoneMatch("*"), client.KeepVersions())
		imported <- err
	}()
	fmt.Fprintf(input, record, "first")
	for range sleep.Ticks(t.Context(), 10*time.Millisecond) {
		if strings.Contains(export(t, db), "first") {
			break
		}
	}
	if b := backUp(t, db, at, false); b.After != "" {
		t.Error("the backup during the import is incremental")
	}
	fmt.Fprintf(input, record, "last")
	input.Close()
	must(t, <-imported)
	wantNextBackup(t, db, at, false)
	wantNextBackup(t, db, at, true)
}

func TestBackupContinuesFromItsLastReceipt(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.breaks.Store(1)
	f.at.beforePut = func(name string) error {
		resumed := strings.Contains(name, "-1.")
		if resumed || strings.HasSuffix(name, fileName(3)) {
			f.unwritable.Store(!resumed)
		}
		return nil
	}
	f.mustSave()
	f.wantCurrent(true)
}

func TestBackupSucceedsWithoutAReceipt(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.unwritable.Store(true)
	f.mustSave()
	f.wantCurrent(false)
	wantNextBackup(t, f.db, f.at, false)
}

func TestFullBackupSaysWhyThePreviousOneHasNoReceipt(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.mustSave()
	f.unwritable.Store(true)
	f.mustSave()
	for _, previous := range []string{"incremental", "full"} {
		if b := f.mustSave(); !strings.Contains(b.Fallback, "could not record") {
			t.Errorf("after the %s backup, the reason is %q", previous, b.Fallback)
		}
	}
	newest(t, f.at).noteMissingReceipt(t.Context(), client.ErrFull)
	f.unwritable.Store(false)
	if b := f.mustSave(); !strings.Contains(b.Fallback, "out of space") {
		t.Errorf("after a full store, the reason is %q", b.Fallback)
	}
}

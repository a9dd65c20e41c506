package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/server"
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	m.Run()
}

// startNode starts a cluster of one, and returns a client of it.
func startNode(t *testing.T) *client.Client {
	t.Helper()
	db, _ := startNodeWithRedis(t)
	return db
}

func startNodeWithRedis(t *testing.T) (db *client.Client, redisAddr string) {
	t.Helper()
	s, err := server.New(server.Config{Name: "n1", Listen: server.Listen{Redis: "127.0.0.1:0"}, Store: server.Store{Discard: true}, Limits: server.Limits{Memory: 256 << 20}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	if err := s.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	db, err = client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	return db, s.RedisAddr()
}

func put(t *testing.T, db *client.Client, key, value string) {
	t.Helper()
	if _, err := db.Put(t.Context(), key, []byte(value)); err != nil {
		t.Fatal(err)
	}
}

func backUp(t *testing.T, db *client.Client, to Target, whole bool) *Backup {
	t.Helper()
	b, err := Save(t.Context(), db, to, whole)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// newest returns the backup that would be restored.
func newest(t *testing.T, at Target) *Backup {
	t.Helper()
	all, err := List(t.Context(), at)
	if err != nil {
		t.Fatal(err)
	}
	b, err := Choose(all, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func export(t *testing.T, db *client.Client) string {
	t.Helper()
	var out strings.Builder
	if err := db.ExportTo(t.Context(), "", &out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// What was there before a backup began is in it, whatever is written meanwhile.
func TestSaveWhileWritten(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(filepath.Join(t.TempDir(), "backups"))
	var load strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&load, "stays/%d %d\n", i, i)
	}
	if _, err := db.Import(t.Context(), client.Text, strings.NewReader(load.String()), nil); err != nil {
		t.Fatal(err)
	}
	put(t, db, "count", "0")
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	writing.Go(func() {
		for ctx.Err() == nil {
			_, _ = db.Add(ctx, "count", 1)
			_, _ = db.Put(ctx, "comes", nil)
			_ = db.Delete(ctx, "comes")
		}
	})
	for i := range 3 { // the first has everything, the others the changes
		before, err := db.Add(t.Context(), "count", 1)
		if err != nil {
			t.Fatal(err)
		}
		if b := backUp(t, db, at, false); (b.After == "") != (i == 0) {
			t.Errorf("backup %d has the changes since %q", i, b.After)
		}
		got, count := 0, int64(0)
		_, err = newest(t, at).read(t.Context(), nil, func(r *record) error {
			if strings.HasPrefix(r.key, "stays/") && !r.deleted {
				got++
			}
			if r.key == "count" {
				_, err := fmt.Sscanf(string(r.line), `{"key":"count","value":"%d"`, &count)
				return err
			}
			return nil
		})
		if err != nil || got != 20_000 || count < before {
			t.Errorf("backup %d has %d keys and a count of %d, want 20000 and at least %d: %v", i, got, count, before, err)
		}
	}
}

// A backup that was cut off is left out, and what is damaged is found before anything is restored.
func TestBrokenBackups(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	put(t, db, "a", "1")
	put(t, db, "b", strings.Repeat("long ", 100_000))
	first := backUp(t, db, at, false)
	want := export(t, db)
	put(t, db, "a", "2")
	if err := db.Delete(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	second := backUp(t, db, at, false)
	if has, err := newest(t, at).Check(t.Context(), ""); err != nil || has != (Content{Records: 1}) {
		t.Errorf("the second has %+v, %v", has, err)
	}
	if err := at.Remove(t.Context(), second.Name+"/"+manifestName); err != nil {
		t.Fatal(err)
	}
	b := newest(t, at)
	if b.Name != first.Name {
		t.Fatalf("%s is chosen, want %s", b.Name, first.Name)
	}
	other := startNode(t)
	if totals, err := b.Restore(t.Context(), other, "", Missing, nil); err != nil || totals.Stored != 2 {
		t.Errorf("restored %+v, %v", totals, err)
	}
	if got := export(t, other); got != want {
		t.Errorf("restored\n%swant\n%s", got, want)
	}

	third := backUp(t, db, at, false)
	if third.After != first.Name {
		t.Errorf("it has the changes since %q, want those since %s", third.After, first.Name)
	}
	manifest := third.Name + "/" + manifestName
	text, err := at.Get(t.Context(), manifest)
	if err != nil {
		t.Fatal(err)
	}
	if err := at.Put(t.Context(), manifest, bytes.Replace(text, []byte(`"after"`), []byte(`"aftes"`), 1)); err != nil {
		t.Fatal(err)
	}
	if b := newest(t, at); b.Name != first.Name {
		t.Errorf("with a damaged manifest, %s is chosen", b.Name)
	}
	if err := at.Put(t.Context(), manifest, text); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(string(at), first.Name, first.Files[0].Name)
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2]++
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := newest(t, at).Check(t.Context(), ""); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), first.Name) {
		t.Errorf("with a damaged file: %v", err)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	all, err := List(t.Context(), at)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Choose(all, time.Time{}); !errors.Is(err, ErrNone) || !strings.Contains(err.Error(), "is missing") {
		t.Errorf("without a file: %v", err)
	}
}

// A restore to a moment has what was there then: nothing that was deleted before or written later, and
// nothing that has expired since.
func TestRestoreToAMoment(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	put(t, db, "deleted", "1")
	put(t, db, "stays", "1")
	backUp(t, db, at, false)
	if err := db.Delete(t.Context(), "deleted"); err != nil {
		t.Fatal(err)
	}
	put(t, db, "\xff\x00/ ..\"", "1")
	moment := backUp(t, db, at, false)
	want := export(t, db)
	put(t, db, "stays", "2")
	put(t, db, "deleted", "2")
	put(t, db, "later", "2")
	backUp(t, db, at, false)
	all, err := List(t.Context(), at)
	if err != nil || len(all) != 3 || all[1].Name != moment.Name {
		t.Fatalf("%d backups, %v", len(all), err)
	}
	other := startNode(t)
	if _, err := all[1].Restore(t.Context(), other, "", Missing, nil); err != nil {
		t.Fatal(err)
	}
	if got := export(t, other); got != want {
		t.Errorf("restored\n%swant\n%s", got, want)
	}

	old := &Backup{Name: "old", Manifest: Manifest{Partitions: 1}, target: at}
	old.Files, err = writeFiles(t.Context(), at, old.Name, strings.NewReader(
		`{"key":"stays","value":"0","expires":"2020-01-01T00:00:00Z"}`+"\n"+`{"key":"thunderdb/backup","value":"0"}`+"\n"))
	if err != nil {
		t.Fatal(err)
	}
	if has, err := old.Check(t.Context(), ""); err != nil || has != (Content{Expired: 1}) {
		t.Errorf("an old one has %+v, %v", has, err)
	}
	if totals, err := old.Restore(t.Context(), other, "", Overwrite, nil); err != nil || totals.Read != 0 {
		t.Errorf("of an old one, %+v was restored, %v", totals, err)
	}
}

// Who has lost a cluster starts another, with the same flags. That must not take the place of what is
// to be restored.
func TestOtherCluster(t *testing.T) {
	t.Parallel()
	lost, at := startNode(t), dir(t.TempDir())
	put(t, lost, "a", "1")
	first := backUp(t, lost, at, false)
	db := startNode(t)
	if b, err := Save(t.Context(), db, at, false); err == nil || !strings.Contains(err.Error(), "restore it first") {
		t.Errorf("backed up to %+v, %v", b, err)
	}
	if b := newest(t, at); b.Name != first.Name {
		t.Errorf("%s would be restored, want %s", b.Name, first.Name)
	}
	whole := backUp(t, db, at, true)
	if b := backUp(t, db, at, false); b.After != whole.Name {
		t.Errorf("after the first of its own, it has the changes since %q", b.After)
	}
	if clusterIDOf("1f.3-aa-bb") != clusterIDOf("1f") {
		t.Error("a cluster that has given up members by force is taken for another")
	}
}

// A backup of a time when the clock was ahead is not taken for the newest, unless it is asked for.
func TestChooseByClock(t *testing.T) {
	t.Parallel()
	made := func(name string, ended time.Time) *Backup {
		return &Backup{Name: name, Manifest: Manifest{Ended: ended}}
	}
	now := time.Now()
	all := []*Backup{made("old", now.Add(-time.Hour)), made("new", now.Add(time.Minute)), made("ahead", now.AddDate(1, 0, 0))}
	for want, at := range map[string]time.Time{"old": now, "new": {}, "ahead": now.AddDate(2, 0, 0)} {
		if b, err := Choose(all, at); err != nil || b.Name != want {
			t.Errorf("%v is chosen for %v, want %s: %v", b, at, want, err)
		}
	}
	if _, err := Choose(all[2:], time.Time{}); !errors.Is(err, ErrNone) || !strings.Contains(err.Error(), "by the clock of this machine") {
		t.Errorf("where there is no other: %v", err)
	}
}

// full is a directory in which there is no room for a file.
type full struct {
	dir
	file string
}

func (f full) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasSuffix(name, f.file) {
		return syscall.ENOSPC
	}
	return f.dir.Put(ctx, name, data)
}

// What a backup that fails has written is removed: it is tried again and again.
func TestFailedBackupLeavesNothing(t *testing.T) {
	t.Parallel()
	db := startNode(t)
	put(t, db, "a", "1")
	for _, file := range []string{"000001.ndjson.zst", manifestName} {
		at := full{dir(t.TempDir()), file}
		if _, err := Save(t.Context(), db, at, false); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("no room for %s: %v", file, err)
		}
		if left, err := os.ReadDir(string(at.dir)); err != nil || len(left) > 0 {
			t.Errorf("no room for %s: left %v, %v", file, left, err)
		}
	}
}

func TestExpendable(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	made := func(daysAgo int, after *Backup) *Backup {
		return &Backup{Name: fmt.Sprint(daysAgo), Manifest: Manifest{Began: now.AddDate(0, 0, -daysAgo)}, after: after}
	}
	old, base := made(9, nil), made(8, nil)
	unneeded := made(7, base)
	kept := made(5, base)
	broken, running := made(4, nil), made(0, nil)
	broken.Fault, running.Fault = "unfinished", "unfinished"
	all := []*Backup{old, base, unneeded, kept, broken, made(0, nil), running}
	for keep, want := range map[time.Duration]string{
		6 * 24 * time.Hour: "9 7", 24 * time.Hour: "9 8 7 5 4", 100 * 24 * time.Hour: "", time.Nanosecond: "9 8 7 5 4",
	} {
		var names []string
		for _, b := range expendable(all, keep) {
			names = append(names, b.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("after %v %q goes, want %q", keep, got, want)
		}
	}
	if gone := expendable([]*Backup{broken}, 1); len(gone) > 0 {
		t.Error("something goes where nothing can be restored")
	}
}

// An export that breaks off is never taken for a whole one.
func TestFilesOfBrokenExport(t *testing.T) {
	t.Parallel()
	const line = `{"key":"a","value":"1"}` + "\n"
	for name, records := range map[string]io.Reader{
		"a connection that broke": io.MultiReader(strings.NewReader(line), iotest.ErrReader(io.ErrUnexpectedEOF)),
		"half a line":             strings.NewReader(line + `{"key":`),
		"half a long line":        strings.NewReader(line + strings.Repeat("x", 64<<10)),
	} {
		if files, err := writeFiles(t.Context(), dir(t.TempDir()), "b", records); err == nil {
			t.Errorf("%s: %v", name, files)
		}
	}
	long := bytes.Repeat([]byte(line), 2*fileSize/len(line))
	files, err := writeFiles(t.Context(), dir(t.TempDir()), "b", bytes.NewReader(long))
	if err != nil || len(files) != 2 || files[0].Records+files[1].Records != int64(2*fileSize/len(line)) {
		t.Errorf("files %+v, %v", files, err)
	}
}

// A value keeps its ETag through a backup where that is asked for, unless it was deleted since.
func TestRestoreKeepsVersions(t *testing.T) {
	t.Parallel()
	const old = "0190000000000001-0000000000000007" // of 2024
	db, at := startNode(t), dir(t.TempDir())
	records := `{"key":"a","value":"1","version":"` + old + `"}` + "\n" + `{"key":"b","value":"1","version":"` + old + `"}`
	if _, err := db.Import(t.Context(), client.NDJSON, strings.NewReader(records), nil, client.IfNoneMatch("*"), client.KeepVersions()); err != nil {
		t.Fatal(err)
	}
	b := backUp(t, db, at, true)
	for _, mode := range []Mode{Missing, Overwrite, KeepVersions} {
		other := startNode(t)
		if err := other.Delete(t.Context(), "b"); err != nil {
			t.Fatal(err)
		}
		if totals, err := b.Restore(t.Context(), other, "", mode, nil); err != nil || totals.Stored != 2 {
			t.Fatalf("mode %d: %+v, %v", mode, totals, err)
		}
		for _, key := range []string{"a", "b"} {
			got, err := other.Get(t.Context(), key)
			if err != nil || strings.Contains(got.ETag, old) != (mode == KeepVersions && key == "a") {
				t.Errorf("mode %d: %s is %+v, %v", mode, key, got, err)
			}
		}
	}
}

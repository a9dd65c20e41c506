package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
)

const flakyKeys = 200

// hookedDir counts the reads of a directory, and lets a test interfere with its writes.
type hookedDir struct {
	dir
	reads     atomic.Int64
	beforePut func(name string) error
}

func (d *hookedDir) Get(ctx context.Context, name string) ([]byte, error) {
	d.reads.Add(1)
	return d.dir.Get(ctx, name)
}

func (d *hookedDir) Put(ctx context.Context, name string, data []byte) error {
	if d.beforePut != nil {
		if err := d.beforePut(name); err != nil {
			return err
		}
	}
	return d.dir.Put(ctx, name, data)
}

// flaky backs up a node in tiny files, through a proxy that can break full exports.
type flaky struct {
	t     *testing.T
	db    *client.Client
	redis *redis.Client
	at    *hookedDir
	saver *saver
	// breaks is how many more exports end halfway. afterBreak is called for each, after the node has sent all.
	breaks     atomic.Int64
	afterBreak func()
	// stripsHeaders makes the proxy remove the headers of receipts and of resuming.
	stripsHeaders atomic.Bool
	// unwritable makes the node refuse to save receipts.
	unwritable atomic.Bool
	// sent counts the lines of full exports that have passed.
	sent atomic.Int64
}

func newFlaky(t *testing.T) *flaky {
	t.Helper()
	f := &flaky{t: t, at: &hookedDir{dir: dir(t.TempDir())}, afterBreak: func() {}}
	f.db, f.redis = startWithRedisClient(t)
	var load strings.Builder
	for i := range flakyKeys { // Their versions are too old for any incremental backup.
		fmt.Fprintf(&load, `{"key":"k%d","db":%d,"value":"0","version":"0190000000000001-0000000000000007"}`+"\n", i, i%2)
	}
	_, err := f.db.Import(t.Context(), client.NDJSON, strings.NewReader(load.String()), nil, client.IfNoneMatch("*"), client.KeepVersions())
	must(t, err)
	status, err := f.db.Cluster(t.Context())
	must(t, err)
	srv := httptest.NewServer(&httputil.ReverseProxy{ModifyResponse: f.modify, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: status.Members[0].HTTP})
		if f.stripsHeaders.Load() {
			r.Out.Header.Del(backupproto.ResumeHeader)
			r.Out.Header.Del(backupproto.ReceiptHeader)
		}
		if f.unwritable.Load() && strings.HasPrefix(r.In.Header.Get(backupproto.ReceiptHeader), string(backupproto.Save)) {
			r.Out.Header.Set(backupproto.ReceiptHeader, "invalid")
		}
	}})
	t.Cleanup(srv.Close)
	proxied, err := client.New(srv.URL)
	must(t, err)
	t.Cleanup(proxied.Close)
	f.saver, err = newSaver(t.Context(), proxied, f.at)
	must(t, err)
	f.saver.fileSize = 1000
	f.saver.checkpointFiles = 2
	f.saver.pause = 0
	f.saver.patience = 0
	return f
}

func (f *flaky) modify(resp *http.Response) error {
	if resp.Request.URL.Path != "/v1/export" || resp.Request.URL.Query().Has("since") {
		return nil
	}
	if f.stripsHeaders.Load() {
		resp.Header.Del(backupproto.ResumeHeader)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if f.breaks.Add(-1) >= 0 {
		body = body[:len(body)/2]
		f.afterBreak()
	}
	f.sent.Add(int64(bytes.Count(body, []byte("\n"))))
	resp.Body = io.NopCloser(bytes.NewReader(body))
	resp.Header.Del("Content-Length")
	return err
}

// change updates, deletes and creates keys all over the ring, in one transaction.
func (f *flaky) change() {
	const script = `local n=redis.call('INCR','round')
		for i=0,180,20 do redis.call('INCR','k'..i) redis.call('DEL','k'..(i+2*n)) redis.call('RPUSH','new'..i,n) end return 1`
	if err := f.redis.Eval(f.t.Context(), script, nil).Err(); err != nil {
		f.t.Error(err)
	}
}

// flush empties database 0 without tombstones, which takes more than a page of keys.
func (f *flaky) flush() {
	var load strings.Builder
	for i := range 1001 {
		fmt.Fprintln(&load, i, i)
	}
	_, err := f.db.Import(f.t.Context(), client.Text, strings.NewReader(load.String()), nil)
	if err := errors.Join(err, f.redis.FlushDB(f.t.Context()).Err()); err != nil {
		f.t.Error(err)
	}
}

func (f *flaky) save(ctx context.Context) (*Backup, error) {
	known, err := f.saver.list(ctx)
	must(f.t, err)
	return f.saver.saveNext(ctx, known)
}

func (f *flaky) mustSave() *Backup {
	f.t.Helper()
	b, err := f.save(f.t.Context())
	must(f.t, err)
	return b
}

// interrupt cancels a backup after its 14th file, and returns it. If it is killed, it cannot record that it stopped.
func (f *flaky) interrupt(killed bool) *Backup {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	f.at.beforePut = func(name string) error {
		if strings.HasSuffix(name, fileName(15)) {
			cancel()
		}
		if killed {
			return ctx.Err()
		}
		return nil
	}
	if _, err := f.save(ctx); !errors.Is(err, context.Canceled) {
		f.t.Fatalf("got %v, want a cancellation", err)
	}
	f.at.beforePut = nil
	f.sent.Store(0)
	return f.wantFolders(1)[0]
}

func (f *flaky) wantFolders(count int) []*Backup {
	f.t.Helper()
	all, err := List(f.t.Context(), f.at)
	if err != nil || len(all) != count {
		f.t.Fatalf("the target has %d backups, want %d: %v", len(all), count, err)
	}
	return all
}

// wantCurrent checks that the newest backup restores exactly what the node holds.
func (f *flaky) wantCurrent(resumed bool) {
	f.t.Helper()
	b := newest(f.t, f.at)
	if b.Resumed() || b.root().Resumed() != resumed {
		f.t.Errorf("the chain has %d links, and was resumed: %t", len(b.chain()), b.root().Resumed())
	}
	other := startNode(f.t)
	restoreAll(f.t, b, other)
	if got, want := export(f.t, other), export(f.t, f.db); got != want {
		f.t.Errorf("restored\n%s\nwant\n%s", got, want)
	}
	files, err := fs.Glob(os.DirFS(f.at.path(b.root().Name)), "*.zst")
	if err != nil || len(files) != len(b.root().Files) {
		f.t.Errorf("the folder has %v, and the manifest %d files: %v", files, len(b.root().Files), err)
	}
}

func TestBrokenExportIsResumedConsistently(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.breaks.Store(3)
	f.afterBreak = f.change
	b := f.mustSave()
	f.wantCurrent(true)
	if sent := f.sent.Load(); sent > flakyKeys*3/2 || b.Records() > flakyKeys/2 {
		t.Errorf("%d records and %d changes were exported for %d keys", sent, b.Records(), flakyKeys)
	}
	f.change()
	if next := f.mustSave(); next.After != b.Name {
		t.Errorf("the next backup follows %q", next.After)
	}
	f.wantCurrent(true)

	must(t, b.remove(t.Context()))
	if alone, err := Choose(f.wantFolders(2), time.Time{}); !errors.Is(err, ErrNone) {
		t.Errorf("chose %v without its incremental backup: %v", alone, err)
	}
}

func TestNextProcessResumesABackup(t *testing.T) {
	t.Parallel()
	for killed, folders := range map[bool]int{false: 2, true: 3} {
		f := newFlaky(t)
		f.interrupt(killed)
		f.change()
		f.mustSave()
		f.wantCurrent(true)
		f.wantFolders(folders)
		if sent := f.sent.Load(); sent > flakyKeys/2 {
			t.Errorf("it exported %d of %d keys", sent, flakyKeys)
		}
	}
}

func TestResumingARunningBackupLeavesItIntact(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.at.beforePut = func(name string) (err error) {
		if strings.HasSuffix(name, fileName(15)) {
			_, err = f.save(t.Context())
		}
		return err
	}
	f.mustSave()
	for _, b := range f.wantFolders(3) {
		if has, err := b.Check(t.Context(), ""); err != nil || has != (Content{Records: flakyKeys}) {
			t.Errorf("backup %s has %+v: %v", b.Name, has, err)
		}
	}
}

func TestBackupStartsAgainIfResumingIsUnsafe(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*flaky, *Backup){
		"flush":              func(f *flaky, _ *Backup) { f.flush() },
		"damaged checkpoint": func(f *flaky, b *Backup) { rewrite(f.t, b, checkpointName, flipBit) },
		"truncated file":     func(f *flaky, b *Backup) { rewrite(f.t, b, fileName(2), func(b []byte) []byte { return b[1:] }) },
		"missing file":       func(f *flaky, b *Backup) { must(f.t, f.at.Remove(f.t.Context(), b.Name+"/"+fileName(2))) },
		"flush while it resumes": func(f *flaky, _ *Backup) {
			f.breaks.Store(1)
			f.afterBreak = f.flush
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFlaky(t)
			spoil(f, f.interrupt(false))
			f.mustSave()
			f.wantCurrent(false)
		})
	}
}

func TestBackupThroughAProxyThatRemovesHeaders(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.stripsHeaders.Store(true)
	f.breaks.Store(1)
	if _, err := f.save(t.Context()); err == nil {
		t.Error("the export was resumed")
	}
	f.wantFolders(0)
	f.stripsHeaders.Store(false)
	f.interrupt(false)
	f.stripsHeaders.Store(true)
	f.change()
	f.mustSave()
	f.wantCurrent(true)
}

func TestBackupSurvivesAnOutageAtAnyWrite(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.saver.fileSize = 6000
	f.saver.checkpointFiles = 1
	for failing := int64(2); ; failing++ { // The second write is the first checkpoint.
		f.at.dir = dir(t.TempDir())
		var writes atomic.Int64
		f.at.beforePut = func(string) error {
			if writes.Add(1) == failing {
				return outageError{errStalled}
			}
			return nil
		}
		f.breaks.Store(1)
		b := f.mustSave()
		if has, err := newest(t, f.at).Check(t.Context(), ""); err != nil || has != (Content{Records: flakyKeys}) {
			t.Errorf("after write %d failed, the backup has %+v: %v", failing, has, err)
		}
		f.wantFolders(len(b.chain()))
		if writes.Load() < failing {
			return
		}
	}
}

func TestFullTargetIsFreedDespiteACheckpoint(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.saver.to = full{f.at.dir, fileName(9)}
	if _, err := f.save(t.Context()); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want a full disk", err)
	}
	f.wantFolders(0)
}

func TestBackupGivesUpWithoutProgress(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.breaks.Store(100)
	if _, err := f.save(t.Context()); err == nil {
		t.Error("it succeeded without a complete export")
	}
	if !f.wantFolders(1)[0].Unfinished() {
		t.Error("the backup is not listed as unfinished")
	}
}

func TestStandaloneBackupIsNeverSplit(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.breaks.Store(1)
	if b, err := f.saver.saveFull(t.Context(), nil, true); err == nil {
		t.Errorf("the interrupted backup succeeded, and depends on %q", b.After)
	}
	f.wantFolders(0)
}

func TestProgressFollowsTheExport(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.saver.checkpointFiles = 1
	var tracker progress.Tracker
	var steps []progress.Step
	f.at.beforePut = func(name string) error {
		if strings.HasSuffix(name, ".zst") {
			steps = append(steps, tracker.Current())
		}
		return nil
	}
	b, err := f.save(tracker.Attach(t.Context()))
	must(t, err)
	for i := range b.Files {
		if want := float64(i) / float64(len(b.Files)); steps[i].Name != stepFull || max(steps[i].Share-want, want-steps[i].Share) > 0.15 {
			t.Errorf("at file %d of %d: %v", i, len(b.Files), steps[i])
		}
	}
	if step := tracker.Current(); step.Name != "" {
		t.Errorf("afterwards: %v", step)
	}
}

func TestOutageDuringATakeoverKeepsTheInterruptedBackup(t *testing.T) {
	t.Parallel()
	f := newFlaky(t)
	f.interrupt(false)
	f.at.beforePut = func(string) error { return outageError{errStalled} }
	if _, err := f.save(t.Context()); !errors.Is(err, errStalled) {
		t.Fatalf("got %v, want the outage", err)
	}
	f.at.beforePut = nil
	f.mustSave()
	f.wantCurrent(true)
}

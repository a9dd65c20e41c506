package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// This file has the samples of backups and exports.

// hasRecentChanges reports whether the sample's store can still list its changes since the sample's backup. Later, the next
// backup is a full one.
func (s *sample) hasRecentChanges() bool { return time.Since(s.want.Written) < 15*time.Minute }

// startEmpty starts a new cluster of one node.
func startEmpty(t *testing.T) *node {
	t.Helper()
	n := newNodes(t, 1)[0]
	startForCollections(t, n)
	return n
}

// writeBackups leaves an export, and a full and an incremental backup.
func writeBackups(s *sample) {
	t := s.t
	nodes := s.startRelease(s.nodes(1, ""))
	n := nodes[0]
	expect(t, 201, http.MethodPut, n.key("old"), "v")
	s.fillCluster(n)
	hasBackups := s.release.atLeast("0.2.0")
	if s.release.atLeast("0.4.0") { // The full backup is taken while several journals commit.
		busy := startOrders(t, nodes)
		s.want.Shops = busy.shops
		busy.more()
		n.runOwn("backup", s.path("backups"))
		busy.more()
		busy.stop()
	} else if hasBackups {
		n.runOwn("backup", s.path("backups"))
	}
	expect(t, 204, http.MethodDelete, n.key("old"), "")
	s.want.Reads = append(s.want.Reads, recordKeys(t, n, false, "old")...)
	if hasBackups {
		n.runOwn("backup", s.path("backups"))
		manifests, _ := filepath.Glob(s.path("backups/*/manifest.json")) // The pattern is valid.
		s.must(mentions(read(t, manifests[1]), filepath.Base(filepath.Dir(manifests[0]))))
	}
	s.must(os.WriteFile(s.path("export.ndjson"), []byte(n.runOwn("export")+"\n"), 0o600))
	stopAll(t, n)
	s.must(os.RemoveAll(n.dir))
}

func TestRestoresTheBackupsOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		if !s.release.atLeast("0.2.0") {
			s.t.Skip("an export is its only backup")
		}
		n := startEmpty(s.t)
		n.succeed("restore", "--yes", "--keep-versions", s.path("backups"))
		s.checkContents(n, "v")
		s.change(n, "restored")
	}, "backups")
}

// writeReceipt leaves a backup, and the store with its receipt, in which a key was deleted afterwards.
func writeReceipt(s *sample) {
	n := s.startRelease(s.nodes(1, ""))[0]
	writePadded(s.t, n, "k", 10)
	n.runOwn("backup", s.path("backups"))
	expect(s.t, 204, http.MethodDelete, n.key("k0"), "")
	stopAll(s.t, n)
}

func TestContinuesTheBackupChainsOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		nodes, target := s.nodes(1, ""), s.path("backups")
		s.startAll(nodes)
		if out := nodes[0].runOwn("backup", target); s.hasRecentChanges() {
			s.must(mentions(out, "incremental since"))
		}
		nodes[0].succeed("backups", target, "--verify")
		restored := startEmpty(s.t)
		restored.succeed("restore", "--yes", target)
		recordKeys(s.t, restored, false, "k0")
		recordKeys(s.t, restored, true, "k1", "k9")
	}, "receipt")
}

// writeDamagedBackup leaves a backup whose file was repaired after a check, so that only its mark tells of the damage.
func writeDamagedBackup(s *sample) {
	t := s.t
	target := s.path("backups")
	n := s.startRelease(s.nodes(1, ""))[0]
	s.want.Reads = recordKeys(t, n, true, writePadded(t, n, "k", 3)...)
	n.runOwn("backup", target)
	stopAll(t, n)
	s.must(os.RemoveAll(n.dir))

	files, _ := filepath.Glob(s.path("backups/*/*.ndjson.zst")) // The pattern is valid.
	intact := read(t, files[0])
	s.must(os.WriteFile(files[0], []byte(strings.Repeat("x", len(intact))), 0o600))
	out, _ := exec.Command(n.program, "backups", target, "--verify").CombinedOutput() // It exits with an error.
	s.must(mentions(string(out), "failed verification"))
	s.must(os.WriteFile(files[0], []byte(intact), 0o600))
}

func TestRemembersTheBackupDamageOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		const damage = "an earlier check has found damage"
		target := s.path("backups")
		n := startEmpty(s.t)
		s.must(mentions(n.succeed("backups", target), damage))
		n.succeed("restore", "--yes", "--keep-versions", target)
		checkReads(s.t, n, s.want.Reads)
		n.succeed("backups", target, "--verify")
		if list := n.succeed("backups", target); strings.Contains(list, damage) {
			s.t.Errorf("the mark has outlasted a successful check:\n%s", list)
		}
	}, "damaged-backup")
}

func TestImportsTheExportsOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		n := startEmpty(s.t)
		n.succeed("import", s.path("export.ndjson"))
		for i := range s.want.Reads {
			s.want.Reads[i].Version = "" // An import assigns new ones.
		}
		s.checkContents(n, "v")
	}, "backups")
}

// writeLegacyKeys leaves a store and a backup in which 0.2.0 has put keys with the marker. Release 0.3.0 has then run on that store.
func writeLegacyKeys(s *sample) {
	t := s.t
	first := sample{t: t, release: "0.2.0", dir: s.dir}
	nodes := first.startRelease(s.nodes(1, ""))
	n := nodes[0]
	writeMarked(t, n, s.legacyKeys(), "v")
	expect(t, 201, http.MethodPut, n.key(marker+"deleted"), "")
	n.runOwn("backup", s.path("backups"))
	expect(t, 204, http.MethodDelete, n.key(marker+"deleted"), "")
	expect(t, 201, http.MethodPut, n.key(marker+"gone"), "")
	stopAll(t, n)
	if s.release == "0.3.0" {
		s.startRelease(nodes)
		await(t, time.Minute, func() error { return redisOf(t, n, 1).Set(t.Context(), "mine", "v", 0).Err() })
		expect(t, 201, http.MethodPut, n.key(unclaimedKeys[1]), "newer")
		stopAll(t, n)
	}
}

func (s *sample) legacyKeys() []string {
	if s.release == "0.3.0" {
		return unclaimedKeys
	}
	return markedKeys
}

func TestMarkedKeysSurviveUpgrades(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		t := s.t
		nodes := s.nodes(1, "")
		s.startAll(nodes)
		n, keys := nodes[0], s.legacyKeys()
		inDB1 := 0
		if s.release == "0.3.0" {
			inDB1 = 1
			if got := expect(t, 200, http.MethodGet, n.key(keys[1]), "").body; got != "newer" {
				t.Errorf("the move replaced a newer value with %q", got)
			}
			expect(t, 204, http.MethodDelete, n.key(keys[1]), "")
			expect(t, 201, http.MethodPut, n.key(keys[1]), "v1")
		}
		expect(t, 204, http.MethodDelete, n.key(marker+"gone"), "")
		n.succeed("backup", s.path("backups"))
		restored := startEmpty(t)
		restored.succeed("restore", "--yes", s.path("backups"))
		for _, n := range []*node{n, restored} {
			checkMarked(t, n, keys, "v")
			for db, want := range []int{len(keys), inDB1, 0} {
				if got := doRedis(t, redisOf(t, n, db), "DBSIZE"); got != int64(want) {
					t.Errorf("%s has %d keys in database %d, want %d", n.ip, got, db, want)
				}
			}
		}
	}, "marked")
}

// writeInterruptedBackup leaves a backup with a checkpoint, and its store, in which keys were deleted afterwards.
func writeInterruptedBackup(s *sample) {
	// The first checkpoint follows 256 MiB of records, in which each byte of a value takes six.
	const keys, valueBytes, interruptedAt = 70, 700 << 10, 275 << 20
	const deletedEvery = 10
	t := s.t
	n := s.startRelease(s.nodes(1, ""))[0]
	value := strings.Repeat("\x01", valueBytes)
	for i := range keys {
		expect(t, 201, http.MethodPut, n.key(fmt.Sprint(i)), value)
	}
	interruptBackup(t, n, s.path("backups"), interruptedAt)
	for i := range keys {
		kept := i%deletedEvery > 0
		if !kept {
			expect(t, 204, http.MethodDelete, n.key(fmt.Sprint(i)), "")
		}
		read := recordKeys(t, n, kept, fmt.Sprint(i))[0]
		read.Version = "" // A restore assigns new ones.
		s.want.Reads = append(s.want.Reads, read)
	}
	stopAll(t, n)
}

// The deletions reach a resumed backup through the change index that the release has written.
func TestResumesTheBackupsOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, (*sample).checkInterruptedBackup, "interrupted")
}

// Unlike the samples, this backup is always recent enough to be resumed.
func TestResumesANewBackupOfTheLastRelease(t *testing.T) {
	t.Parallel()
	s := &sample{t: t, release: lastRelease(t), dir: t.TempDir(), want: expectations{Written: time.Now()}}
	writeInterruptedBackup(s)
	s.checkInterruptedBackup()
}

func (s *sample) checkInterruptedBackup() {
	t := s.t
	target := s.path("backups")
	nodes := s.nodes(1, "")
	s.startAll(nodes)
	nodes[0].succeed("backup", target)
	if s.hasRecentChanges() && !backupHasFile(target, "RESUMED") {
		t.Error("the backup has started again")
	}
	if backupHasFile(target, "checkpoint") { // It says that its writer has stopped, so its folder is removed at any age.
		t.Error("the checkpoint was not understood")
	}
	restored := newNodes(t, 1)[0]
	startForCollections(t, restored, onDisk(t.TempDir())...)
	restored.succeed("restore", "--yes", target)
	checkReads(t, restored, s.want.Reads)
}

func backupHasFile(target, name string) bool {
	found, _ := filepath.Glob(filepath.Join(target, "*", name))
	return len(found) > 0
}

// interruptBackup starts a backup with a node's own program, stalls its export after some bytes, and interrupts it once it
// has a checkpoint.
func interruptBackup(t *testing.T, n *node, target string, after int64) {
	t.Helper()
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = n.ip + ":8080"
			r.Out.Header.Set("Accept-Encoding", "identity")
		},
		ModifyResponse: func(r *http.Response) error {
			r.Body = &stallingBody{ReadCloser: r.Body, left: after, cancelled: r.Request.Context().Done()}
			return nil
		},
	})
	t.Cleanup(proxy.Close)
	backup := exec.Command(n.program, "backup", target, "--addr", proxy.URL)
	startUntilCleanup(t, backup)
	await(t, 2*time.Minute, func() error {
		if !backupHasFile(target, "checkpoint") {
			return errors.New("the backup has no checkpoint")
		}
		return nil
	})
	if err := backup.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	_ = backup.Wait() // It exits with an error.
}

// stallingBody delivers some bytes, and then blocks until its request is cancelled.
type stallingBody struct {
	io.ReadCloser
	left      int64
	cancelled <-chan struct{}
}

func (b *stallingBody) Read(p []byte) (int, error) {
	if b.left <= 0 {
		<-b.cancelled
		return 0, context.Canceled
	}
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	return n, err
}

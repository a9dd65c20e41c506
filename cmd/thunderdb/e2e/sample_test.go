package e2e

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

// A sample is data that the binary of a release has stored, with the answers that it gave. The build under test must open
// the samples of all releases. They are in testdata/samples, and `make samples RELEASE=VERSION` writes those of a new
// release. Never write a sample again to make a test pass.
//
// The tests must pass however old a sample is, and open it at other addresses than those that it has saved.

// sampleKind is a state in which releases leave their data.
type sampleKind struct {
	name        string
	first, last release // last is empty if new releases have the kind too.
	write       func(*sample)
}

func sampleKinds() []sampleKind {
	return []sampleKind{
		{name: "stopped", first: "0.1.0", write: writeStoppedCluster},
		{name: "killed", first: "0.1.0", write: writeKilledCluster},
		{name: "redis", first: "0.1.0", write: writeRedisCluster},
		{name: "memcached", first: "0.1.0", write: writeMemcachedCluster},
		{name: "backups", first: "0.1.0", write: writeBackups},
		{name: "marked", first: "0.2.0", last: "0.3.0", write: writeLegacyKeys},
		{name: "purged", first: "0.4.0", write: writePurgedCluster},
		{name: "cancelled", first: "0.6.0", write: writeCancelledJoin},
		{name: "damaged", first: "0.6.0", write: writeDamagedStores},
		{name: "interrupted", first: "0.7.0", write: writeInterruptedBackup},
		{name: "receipt", first: "0.8.0", write: writeReceipt},
		{name: "held-0", first: "0.13.0", last: "0.13.0", write: func(s *sample) { writeHeldCluster(s, "0.2.0", 0) }},
		{name: "held-1", first: "0.13.0", last: "0.13.0", write: func(s *sample) { writeHeldCluster(s, "0.3.0", 1) }},
		{name: "held-2", first: "0.13.0", last: "0.13.0", write: func(s *sample) { writeHeldCluster(s, "0.5.0", 2) }},
		{name: "migrated", first: "0.14.0", write: writeMigratedCluster},
		{name: "loading", first: "0.14.0", last: "0.15.0", write: writeUnfinishedFirstLoad},
		{name: "default-dir", first: "0.14.0", write: writeDefaultDirectory},
		{name: "damaged-backup", first: "0.14.0", write: writeDamagedBackup},
		{name: "waiting-claims", first: "0.15.0", write: writeWaitingClaims},
		{name: "held-3", first: "0.15.0", write: func(s *sample) { writeHeldCluster(s, "0.14.0", 3) }},
		{name: "closed", first: "0.16.0", write: writeClosedCluster},
	}
}

func (k sampleKind) existsIn(r release) bool {
	return r.atLeast(k.first) && (k.last == "" || k.last.atLeast(r))
}

// sample is an unpacked sample, which one test can change.
type sample struct {
	t       *testing.T
	release release
	kind    string
	dir     string // It has the disk stores under the names of their nodes.
	want    expectations
}

// expectations is the file expected.json of a sample.
type expectations struct {
	Written   time.Time
	Reads     []recordedRead `json:",omitempty"`
	Shops     []*shop        `json:",omitempty"`
	Placement string         `json:",omitempty"`
}

func (s *sample) path(name string) string { return filepath.Join(s.dir, name) }

func (s *sample) archive() string {
	return filepath.Join("testdata", "samples", string(s.release), s.kind+".tar.zst")
}

func (s *sample) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestEveryReleaseHasSamples(t *testing.T) {
	t.Parallel()
	for _, r := range allReleases(t) {
		for _, kind := range sampleKinds() {
			s := sample{release: r, kind: kind.name}
			if _, err := os.Stat(s.archive()); err != nil && kind.existsIn(r) {
				t.Errorf("%v; run make samples RELEASE=%s", err, r)
			}
		}
	}
}

func TestWriteSamples(t *testing.T) {
	versions := strings.Fields(os.Getenv("E2E_WRITE_SAMPLES"))
	if len(versions) == 0 {
		t.Skip("make samples runs this")
	}
	for _, version := range versions {
		for _, kind := range sampleKinds() {
			if !kind.existsIn(release(version)) {
				continue
			}
			t.Run(version+"/"+kind.name, func(t *testing.T) {
				t.Parallel()
				s := &sample{t: t, release: release(version), kind: kind.name, dir: t.TempDir()}
				if _, err := os.Stat(s.archive()); err == nil {
					t.Skip("the sample exists")
				}
				kind.write(s)
				if !t.Failed() {
					s.pack()
				}
			})
		}
	}
}

// forEachSample runs a parallel subtest for each release's sample of some kinds.
func forEachSample(t *testing.T, check func(*sample), kinds ...string) {
	for _, name := range kinds {
		all := sampleKinds()
		kind := all[slices.IndexFunc(all, func(k sampleKind) bool { return k.name == name })]
		for _, r := range append(allReleases(t), nextRelease()) {
			isAwaited := r == nextRelease() && r != kind.first // Only the sample of a new format precedes its release.
			if !kind.existsIn(r) || isAwaited {
				continue
			}
			t.Run(string(r)+"/"+name, func(t *testing.T) {
				t.Parallel()
				s := &sample{t: t, release: r, kind: name, dir: t.TempDir()}
				s.unpack()
				check(s)
			})
		}
	}
}

func (s *sample) pack() {
	s.want.Written = time.Now().UTC()
	s.saveJSON("expected.json", s.want)
	var packed bytes.Buffer
	// The window spans the stores of all replicas.
	compressor, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(64<<20))
	s.must(err)
	archive := tar.NewWriter(compressor)
	s.must(archive.AddFS(os.DirFS(s.dir)))
	s.must(archive.Close())
	s.must(compressor.Close())
	s.must(os.MkdirAll(filepath.Dir(s.archive()), 0o750))
	s.must(os.WriteFile(s.archive(), packed.Bytes(), 0o600))
}

func (s *sample) unpack() {
	decompressor, err := zstd.NewReader(strings.NewReader(read(s.t, s.archive())))
	s.must(err)
	defer decompressor.Close()
	extract := exec.Command("tar", "-x", "-f", "-", "--no-same-owner", "-C", s.dir)
	extract.Stdin = decompressor
	extract.Stderr = os.Stderr
	s.must(extract.Run())
	s.loadJSON("expected.json", &s.want)
}

func (s *sample) saveJSON(name string, value any) {
	text, err := json.Marshal(value)
	s.must(err)
	s.must(os.WriteFile(s.path(name), text, 0o600))
}

func (s *sample) loadJSON(name string, value any) {
	s.must(json.Unmarshal([]byte(read(s.t, s.path(name))), value))
}

// nodes returns nodes of the build under test that are not started. Without the URL of a server, they use the sample's
// disk stores.
func (s *sample) nodes(count int, server string) []*node {
	nodes := seededNodes(s.t, count)
	for _, n := range nodes {
		store := server
		if server == "" {
			n.dir = s.path(n.name)
			store = "disk:" + n.dir
		}
		n.args = append(n.args, "--store", store)
		n.env = append(n.env, "THUNDERDB_REDIS="+n.ip+":6379") // Release 0.1.0 would refuse the flag.
	}
	return nodes
}

// startRelease starts the nodes that do not run yet, with the binary of the sample's release.
func (s *sample) startRelease(nodes []*node, args ...string) []*node {
	program := s.release.program(s.t)
	for _, n := range nodes {
		if n.cmd == nil {
			n.program = program
			n.args = append(n.args, args...)
			n.start()
		}
	}
	awaitMembers(s.t, nodes, len(nodes))
	for _, n := range nodes {
		awaitReady(s.t, n)
	}
	return nodes
}

// needsConversion reports whether the sample's stores are below feature level 3.
func (s *sample) needsConversion() bool {
	return !s.release.atLeast("0.6.0") || slices.Contains([]string{"held-0", "held-1", "held-2"}, s.kind)
}

// startAll starts the nodes that do not run yet, and waits until all have converted their data and serve it.
func (s *sample) startAll(nodes []*node) {
	s.t.Helper()
	for _, n := range nodes {
		if n.cmd == nil {
			n.start()
		}
	}
	awaitMembers(s.t, nodes, len(nodes))
	for _, n := range nodes {
		if s.needsConversion() {
			n.awaitConversion()
		}
		awaitReady(s.t, n)
	}
}

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// release is an earlier version. Its own binary writes the stores and backups that the tests open.
type release struct {
	commit string
	level  feature.Level          // the highest that it supports
	build  func() (string, error) // returns its binary, from the cache or the git history
}

var (
	firstRelease   = newRelease("87364f8", 0) // cannot share a cluster with later ones, and has no backups
	rollingRelease = newRelease("5c5d0bd", 0) // the oldest that upgrades node by node
	txnRelease     = newRelease("85f0f7e", 1) // the first with transactions, collections and databases

	lastWithoutLayouts = newRelease("d0a25a59", 2)
	lastWithoutRepair  = lastWithoutLayouts // Its disk store has neither SYNCED nor DAMAGE.

	summariesRelease = newRelease("0d888a38", 3) // It is the first with derived records and backup checkpoints.
	receiptsRelease  = newRelease("b3f4f735", 3) // It is the first with backup receipts.
	keyIndexRelease  = newRelease("43812518", 3) // It is the first with the key index.

	lastMemoryDefault = newRelease("03c38143", 3) // It is the last whose default store is memory.

	lastWithoutEncryption = lastMemoryDefault // Its peer connections need certificates for TLS.

	// releases lists every release, oldest first.
	releases = []*release{
		firstRelease, rollingRelease, txnRelease, newRelease("1fd8338", 2), lastWithoutLayouts, newRelease("cd2f5df3", 3),
		summariesRelease, receiptsRelease, keyIndexRelease, newRelease("3db7558f", 3), newRelease("ebadad34", 3),
		newRelease("ea7a29c2", 3), lastMemoryDefault,
	}
)

func newRelease(commit string, level feature.Level) *release {
	return &release{commit: commit, level: level, build: sync.OnceValues(func() (string, error) {
		var log strings.Builder
		build := exec.Command("../../../.ci/release-binary", commit)
		build.Stderr = &log
		path, err := build.Output()
		if err != nil {
			return "", fmt.Errorf("build %s: %w\n%s", commit, err, &log)
		}
		return strings.TrimSpace(string(path)), nil
	})}
}

// releasesSince returns a release and all later ones.
func releasesSince(first *release) []*release { return releases[slices.Index(releases, first):] }

// isSelected reports whether the release is among the commits in E2E_RELEASES. If that is empty, all releases are.
func (r *release) isSelected() bool {
	commits := strings.Fields(os.Getenv("E2E_RELEASES"))
	return len(commits) == 0 || slices.ContainsFunc(commits, func(commit string) bool { return strings.HasPrefix(commit, r.commit) })
}

// program returns the path of the release's binary. It skips the test if the release is not selected.
func (r *release) program(t *testing.T) string {
	t.Helper()
	if !r.isSelected() {
		t.Skipf("release %s is not in E2E_RELEASES; make e2e tests all releases", r.commit)
	}
	if exec.Command("git", "cat-file", "-e", r.commit+"^{commit}").Run() != nil {
		lack(t, "release %s is not in the git history; run git fetch --unshallow", r.commit)
	}
	path, err := r.build()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// has reports whether the release supports a feature.
func (r *release) has(f feature.Level) bool { return r.level >= f }

// repairsFiles reports whether the release's disk store detects and repairs damaged files.
func (r *release) repairsFiles() bool { return r.level > lastWithoutRepair.level }

// allowsRollback reports whether the release can rejoin a cluster that is fully upgraded.
func (r *release) allowsRollback() bool { return r.has(feature.Supported) }

// start starts three nodes of the release, configured as in the compose file.
func (r *release) start(t *testing.T, store backing) []*node {
	t.Helper()
	nodes := newNodes(t, 3)
	seeds := fmt.Sprintf("%s:7946,%s:7946,%s:7946", nodes[0].ip, nodes[1].ip, nodes[2].ip)
	for _, n := range nodes {
		n.program = r.program(t)
		n.args = append(append(n.args, "--bootstrap", "--join", seeds), store.flags(t)...)
		if r != firstRelease {
			n.args = append(n.args, "--redis", n.ip+":6379")
		}
		n.start()
	}
	awaitMembers(t, nodes, 3)
	return nodes
}

// make builds and selects the releases that .ci/releases prints.
func TestMakeKnowsTheSameReleases(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("../../../.ci/releases").Output()
	if err != nil {
		t.Fatal(err)
	}
	same := func(commit string, r *release) bool { return strings.HasPrefix(commit, r.commit) }
	if !slices.EqualFunc(strings.Fields(string(out)), releases, same) {
		t.Errorf("the list of releases in this file differs from that of .ci/releases:\n%s", out)
	}
}

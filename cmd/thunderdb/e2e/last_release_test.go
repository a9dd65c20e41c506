package e2e

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// release is the version number of a release, such as 0.13.0.
type release string

var releaseEntry = regexp.MustCompile(`(?m)[0-9a-f]{12}": *"([0-9.]+)",$`)

// allReleases returns the releases in package feature, oldest first.
func allReleases(t *testing.T) (all []release) {
	t.Helper()
	for _, entry := range releaseEntry.FindAllStringSubmatch(read(t, "../../../internal/vocab/feature/release.go"), -1) {
		all = append(all, release(entry[1]))
	}
	if len(all) == 0 {
		t.Fatal("package feature lists no release")
	}
	return all
}

// lastRelease returns the only release that can share a cluster with the build under test.
func lastRelease(t *testing.T) release {
	t.Helper()
	all := allReleases(t)
	return all[len(all)-1]
}

// nextRelease returns the release that the build under test will become.
func nextRelease() release { return release(strings.TrimSuffix(feature.CurrentRelease, "-dev")) }

func (r release) atLeast(other release) bool {
	return slices.Compare(r.numbers(), other.numbers()) >= 0
}

func (r release) numbers() []int {
	n := make([]int, 3)
	_, _ = fmt.Sscanf(string(r), "%d.%d.%d", &n[0], &n[1], &n[2]) // A missing number is 0.
	return n
}

// program returns the path of the release's binary, which comes from the cache or is built from the git history.
func (r release) program(t *testing.T) string {
	t.Helper()
	if r == nextRelease() {
		return binary
	}
	commit := outputOf(t, "../../../.ci/releases", string(r))
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		lack(t, "release %s is not in the git history; run git fetch --unshallow", r)
	}
	return outputOf(t, "../../../.ci/release-binary", commit)
}

// outputOf runs a program that must succeed, and returns its standard output without the surrounding space.
func outputOf(t testing.TB, program string, args ...string) string {
	t.Helper()
	var log strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%.2000s\n%s", cmd.Args, err, out, &log)
	}
	return strings.TrimSpace(string(out))
}

// runOwn runs a subcommand of the program that the node runs.
func (n *node) runOwn(args ...string) string {
	n.t.Helper()
	return outputOf(n.t, n.program, append(args, "--addr", n.url(""))...)
}

// seededNodes returns nodes that are configured as in the compose file, and not started.
func seededNodes(t *testing.T, count int) []*node {
	nodes := newNodes(t, count)
	var seeds []string
	for _, n := range nodes {
		seeds = append(seeds, n.ip+":7946")
	}
	for _, n := range nodes {
		if count > 1 {
			n.args = append(n.args, "--bootstrap", "--join", strings.Join(seeds, ","))
		}
	}
	return nodes
}

// startClusterOf starts a cluster whose nodes have Redis ports.
func startClusterOf(t *testing.T, program string, count int, store backing) []*node {
	t.Helper()
	nodes := seededNodes(t, count)
	for _, n := range nodes {
		n.program = program
		n.args = append(append(n.args, "--redis", n.ip+":6379"), store.flags(t)...)
		n.start()
		t.Cleanup(n.kill) // This runs before the store is deleted.
	}
	awaitMembers(t, nodes, count)
	return nodes
}

// startLastRelease starts a cluster of the last release on disk.
func startLastRelease(t *testing.T, count int) []*node {
	t.Helper()
	return startClusterOf(t, lastRelease(t).program(t), count, backings()[1])
}

func stopAll(t *testing.T, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		if err := n.stop(); err != nil {
			t.Fatalf("stop %s: %v", n.name, err)
		}
	}
}

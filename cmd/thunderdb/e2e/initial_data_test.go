package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func writeInitialData(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// giveInitialData adds --data to a node's flags, and returns the path of its file, which does not exist yet.
func (n *node) giveInitialData(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "data.txt")
	n.args = append(n.args, "--data", path)
	return path
}

// awaitPairs waits for key=value pairs, in which an empty value stands for a missing key.
func awaitPairs(t *testing.T, n *node, pairs string) {
	t.Helper()
	await(t, 3*time.Minute, func() error {
		for pair := range strings.FieldsSeq(pairs) {
			key, want, _ := strings.Cut(pair, "=")
			r := send(http.MethodGet, n.key(key), "")
			matches := r.status == 200 && r.body == want || r.status == 404 && want == ""
			if !matches {
				return fmt.Errorf("%s: got %+v, want %q", key, r, want)
			}
		}
		return nil
	})
}

// awaitDataSkipped waits until the node's log has more lines about a skipped file than before.
func (n *node) awaitDataSkipped(t *testing.T, before int) {
	t.Helper()
	await(t, 3*time.Minute, func() error {
		if n.countDataSkips() <= before {
			return fmt.Errorf("%s has not skipped its file", n.name)
		}
		return nil
	})
}

func (n *node) countDataSkips() int { return strings.Count(n.logText(), "already loaded") }

func TestNodesThatCreateAClusterLoadAllTheirFiles(t *testing.T) {
	t.Parallel()
	for _, store := range backings() {
		t.Run(store.name, func(t *testing.T) {
			t.Parallel()
			nodes := newNodes(t, 4)
			founders, late := nodes[:3], nodes[3]
			var files []string
			for _, n := range nodes {
				n.args = append(n.args, "--bootstrap-expect=3", "--join", fmt.Sprintf("%s:7946,%s:7946,%s:7946", nodes[0].ip, nodes[1].ip, nodes[2].ip))
				n.args = append(n.args, store.flags(t)...)
				files = append(files, n.giveInitialData(t))
			}
			writeInitialData(t, files[0], "a 0\na 1\n")
			writeInitialData(t, files[1], "b 2\n")
			writeInitialData(t, files[3], "d 4\n")
			if err := syscall.Mkfifo(files[2], 0o600); err != nil {
				t.Fatal(err)
			}
			for _, n := range founders {
				n.start()
			}
			awaitStatusText(t, founders[0], "no keys until the initial data is loaded", true)
			for _, n := range founders {
				expect(t, 503, http.MethodGet, n.key("a"), "")
			}

			writeInitialData(t, files[2], "c 3\n")
			for _, n := range founders {
				n.awaitLogged("data: loaded")
			}
			late.start()
			if err := late.ended(t); err == nil || !strings.Contains(late.logText(), "thunderdb import "+files[3]) {
				t.Errorf("the late node has exited with %v", err)
			}
			if store.lists { // The keys of other stores do not move to the nodes that join.
				awaitPairs(t, founders[0], "a=1 b=2 c=3 d=")
			}
			awaitMembers(t, founders, 3)
		})
	}
}

// interruptedKeys is the number of keys in the file of interruptLoad.
const interruptedKeys = 101

// loadProgress matches the refusal of a node that has stored some of its file.
var loadProgress = regexp.MustCompile(`initial data \([1-9][0-9]?%\)`)

// interruptLoad starts a node with a long file, and stops it once it has stored a part. Only the last line has the last
// key. It returns the path of the file, which is not left in the node's flags.
func (n *node) interruptLoad(t *testing.T, signal syscall.Signal) string {
	t.Helper()
	var lines strings.Builder
	for i := range interruptedKeys - 1 {
		fmt.Fprintf(&lines, "key-%d file\n", i)
	}
	flags := slices.Clone(n.args)
	file := n.giveInitialData(t)
	writeInitialData(t, file, strings.Repeat(lines.String(), 20_000)+"last file\n")
	n.start()
	awaitEvery(t, 10*time.Millisecond, 3*time.Minute, func() error {
		if r := send(http.MethodGet, n.key("last"), ""); !loadProgress.MatchString(r.body) {
			return fmt.Errorf("got %+v", r)
		}
		return nil
	})
	n.signal(signal)
	_ = n.ended(t) // SIGKILL is an error.
	n.args = flags
	return file
}

func TestInterruptedLoadOfInitialDataIsFinishedOrRemoved(t *testing.T) {
	t.Parallel()
	for signal, finishes := range map[syscall.Signal]bool{syscall.SIGKILL: true, syscall.SIGTERM: false} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 1)[0]
			n.args = append(n.args, onDisk(t.TempDir())...)
			file := n.interruptLoad(t, signal)
			n.start()
			awaitStatusText(t, n, "--data /dev/null", true)
			expect(t, 503, http.MethodGet, n.key("key-0"), "")

			want := interruptedKeys
			if !finishes {
				file = os.DevNull
				want = 0
			}
			n.args = append(n.args, "--data", file)
			n.restartAs(n.program)
			n.succeed("status", "--wait")
			if got := strings.Count(n.succeed("keys"), "\n"); got != want {
				t.Errorf("the node has %d keys, want %d", got, want)
			}
		})
	}
}

// startWithInitialData starts a cluster in which all nodes have the same file, and changes two of its keys.
func startWithInitialData(t *testing.T, program string) []*node {
	nodes := newNodes(t, 3)
	file := filepath.Join(t.TempDir(), "data.txt")
	writeInitialData(t, file, "changed file\ndeleted file\n")
	for i, n := range nodes {
		n.program = program
		n.args = append(append(n.args, "--data", file), onDisk(t.TempDir())...)
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
	}
	awaitMembers(t, nodes, 3)
	for _, n := range nodes {
		n.awaitLogged("thunderdb.data: ")
	}
	expect(t, 204, http.MethodPut, nodes[0].key("changed"), "client")
	expect(t, 204, http.MethodDelete, nodes[0].key("deleted"), "")
	return nodes
}

// rollWithoutLoading restarts each node as a program, and checks that it skips its file.
func rollWithoutLoading(t *testing.T, nodes []*node, program string) {
	t.Helper()
	for _, n := range nodes {
		before := n.countDataSkips()
		n.restartAs(program)
		n.awaitDataSkipped(t, before)
		awaitMembers(t, nodes, 3)
		awaitPairs(t, n, "changed=client deleted= added=")
	}
}

func TestLastReleaseSkipsInitialDataAfterARollback(t *testing.T) {
	t.Parallel()
	last := lastRelease(t).program(t)
	nodes := startWithInitialData(t, last)
	for _, n := range nodes {
		n.holdLevel(true)
	}
	rollWithoutLoading(t, nodes, binary)
	rollWithoutLoading(t, nodes, last)
	rollWithoutLoading(t, nodes, binary)
	awaitStatusText(t, nodes[0], "--data", false)
}

// The last release served the part that it had loaded, so clients may have changed it.
func TestClusterInUseKeepsServingAfterTheLastReleaseInterruptedItsLoad(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 1)[0]
	n.program = lastRelease(t).program(t)
	n.args = append(n.args, onDisk(t.TempDir())...)
	file := n.interruptLoad(t, syscall.SIGKILL)
	n.start()
	n.succeed("status", "--wait")
	n.succeed("put", "key-1", "client")

	n.restartAs(binary)
	awaitPairs(t, n, "key-1=client")
	n.args = append(n.args, "--data", file)
	n.restartAs(binary)
	n.awaitDataSkipped(t, 0)
	awaitStatusText(t, n, "thunderdb import "+file, true)
	awaitPairs(t, n, "key-1=client")
}

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// node is a process that serves. Each has an IP of its own on loopback, and so
// the usual ports are free, also when it comes back.
type node struct {
	t    testing.TB
	name string
	ip   string
	base string         // begins its URLs
	opts client.Options // of its clients
	log  string         // file
	dir  string         // of its store, where that is on disk
	args []string
	env  []string // added to the test's environment
	cmd  *exec.Cmd
	// inside begins the command line of what runs where the node does: nothing,
	// or `ip netns exec` of its namespace.
	inside []string
	// cgroup is a prefix from memoryGroup that applies only to the server, or nil.
	cgroup []string
	// program is the binary that serves. Client commands always use the one under test.
	program string
}

// startCluster starts nodes n1 to n<count>, each a process, and waits until all
// are in the ring. The first founds the cluster, and takes the extra args.
func startCluster(t testing.TB, count int, args ...string) []*node {
	t.Helper()
	nodes := newNodes(t, count)
	nodes[0].args = append(nodes[0].args, args...)
	for _, n := range nodes[1:] {
		n.args = append(n.args, "--join", nodes[0].ip+":7946")
	}
	for _, n := range nodes {
		n.start()
	}
	awaitMembers(t, nodes, count)
	return nodes
}

// newNodes returns nodes n1 to n<count> that are not started.
func newNodes(t testing.TB, count int) []*node {
	subnet := unusedSubnet(t)
	var nodes []*node
	for i := range count {
		nodes = append(nodes, newNode(t, fmt.Sprintf("n%d", i+1), subnet.Host(i)))
	}
	return nodes
}

// newNode returns a node that is not started.
func newNode(t testing.TB, name, ip string) *node {
	n := &node{t: t, program: binary, name: name, ip: ip, base: "http://" + ip + ":8080", log: filepath.Join(t.TempDir(), name+".log")}
	n.args = []string{
		"serve", "--name", name,
		"--http", ip + ":8080", "--gossip", ip + ":7946", "--peer", ip + ":7947",
		"--log-level", "debug",
	}
	n.env = []string{"THUNDERDB_STORE=memory"} // A flag takes precedence.
	report := postmortemOf(t)
	report.add(n)
	t.Cleanup(func() {
		if t.Failed() {
			report.dumpAll()
			report.keep(n.name, n.logText())
		}
		n.kill()
	})
	return n
}

// start starts the process.
func (n *node) start() {
	n.t.Helper()
	line := slices.Concat(n.cgroup, n.inside, []string{n.program}, n.args)
	n.cmd = exec.Command(line[0], line[1:]...)
	n.cmd.Env = append(os.Environ(), n.env...)
	if err := launch.Start(n.cmd, n.log); err != nil {
		n.cmd = nil
		n.t.Fatal(err)
	}
}

// kill sends SIGKILL to the process, if it has one, and waits for it. If the test has failed, the process
// first logs its goroutines.
func (n *node) kill() {
	if n.t.Failed() {
		dumpGoroutines(n)
	}
	if n.cmd != nil {
		launch.Kill(n.cmd)
		n.cmd = nil
	}
}

// startUntilCleanup starts a process other than a node, and kills it when the test ends.
func startUntilCleanup(t testing.TB, cmd *exec.Cmd) {
	t.Helper()
	log := filepath.Join(t.TempDir(), "log")
	if err := launch.Start(cmd, log); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		launch.Kill(cmd)
		if t.Failed() {
			t.Logf("the output of %s:\n%s", cmd.Path, read(t, log))
		}
	})
}

// stop asks the process to end, and returns how it did.
func (n *node) stop() error {
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	err := n.cmd.Wait()
	n.cmd = nil
	return err
}

func (n *node) logText() string {
	text, err := os.ReadFile(n.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (n *node) url(path string) string { return n.base + path }

func (n *node) key(key string) string { return n.url("/v1/kv/" + escape(key)) }

// escape writes every byte but letters and digits as %XX.
func escape(key string) string {
	var b strings.Builder
	for i := range len(key) {
		if c := key[i]; c >= '0' && c <= '9' || c >= 'a' && c <= 'z' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

// reply is what a request came back with.
type reply struct {
	status int
	header http.Header
	body   string
}

// browser keeps enough connections open for all that tests do at once.
var browser = &http.Client{
	Transport: &http.Transport{MaxIdleConnsPerHost: 64},
	Timeout:   15 * time.Second,
}

// send sends one request, with headers in turns of name and value; status is 0
// where no answer came.
func send(method, address, body string, header ...string) reply {
	return sendBy(browser, method, address, body, header...)
}

func sendBy(by *http.Client, method, address, body string, header ...string) reply {
	req, err := http.NewRequestWithContext(context.Background(), method, address, strings.NewReader(body))
	if err != nil {
		return reply{body: err.Error()}
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := by.Do(req)
	if err != nil {
		return reply{body: err.Error()}
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return reply{body: err.Error()}
	}
	return reply{status: resp.StatusCode, header: resp.Header, body: string(answer)}
}

// try runs a subcommand against the node and returns what it printed.
func (n *node) try(args ...string) (stdout, stderr string, code int) {
	n.t.Helper()
	line := append(append(append([]string{}, n.inside...), binary), args...)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = append(os.Environ(), "THUNDERDB_ADDR="+n.url(""))
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		n.t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// status returns the cluster as the node sees it.
func (n *node) status() (*client.Cluster, error) {
	opts := n.opts
	opts.Tries = 1
	c, err := opts.New(n.url(""))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return c.Cluster(ctx)
}

// statusInterval is the pause between polls of the cluster status, which takes a node milliseconds to compute.
const statusInterval = 200 * time.Millisecond

// awaitMembers waits until each node sees so many members up in a settled
// ring.
func awaitMembers(t testing.TB, nodes []*node, members int) {
	t.Helper()
	awaitEvery(t, statusInterval, 2*time.Minute, func() error {
		for _, n := range nodes {
			st, err := n.status()
			if err != nil {
				return err
			}
			if !st.Settled || len(st.Members) != members {
				return fmt.Errorf("%s sees %+v", n.name, st)
			}
			for _, m := range st.Members {
				if m.Status != "alive" {
					return fmt.Errorf("%s sees %+v", n.name, st)
				}
			}
		}
		return nil
	})
}

// await waits until check returns nil.
func await(t testing.TB, most time.Duration, check func() error) {
	t.Helper()
	awaitEvery(t, 50*time.Millisecond, most, check)
}

// awaitEvery is await with the given pause between checks.
func awaitEvery(t testing.TB, interval, most time.Duration, check func() error) {
	t.Helper()
	// Not t.Context, which is done during cleanups.
	if err := launch.Await(context.Background(), interval, most, check); err != nil {
		t.Fatalf("after %v: %v", most, err)
	}
}

// ownedBy returns a key that a node owns, as another sees it.
func ownedBy(t testing.TB, asked *node, owner string) string {
	t.Helper()
	for i := range 1000 {
		key := fmt.Sprintf("of-%s-%d", owner, i)
		r := send(http.MethodHead, asked.url("/v1/kv/"+url.PathEscape(key)), "")
		if r.header.Get("ThunderDB-Owner") == owner {
			return key
		}
	}
	t.Fatalf("no key of %s found", owner)
	return ""
}

// peakMemory returns the peak resident bytes of a process, or 0 if it has exited.
func peakMemory(pid int) int64 { return memoryOf(pid, "VmHWM:") }

// residentMemory returns the resident bytes of a process, or 0 if it has exited.
func residentMemory(pid int) int64 { return memoryOf(pid, "VmRSS:") }

func memoryOf(pid int, field string) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	_, after, _ := strings.Cut(string(text), field)
	kilobytes, err := strconv.ParseInt(strings.TrimSpace(strings.SplitN(after, "kB", 2)[0]), 10, 64)
	if err != nil {
		return 0 // a zombie has no memory
	}
	return kilobytes << 10
}

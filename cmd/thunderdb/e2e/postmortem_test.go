package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	// failuresDir has a directory for each test that has failed. The hosted workflows upload it.
	failuresDir = "../../../bin/failures"
	// dumpStart is what a Go program prints before its goroutines.
	dumpStart = "SIGQUIT: quit"
)

// postmortem keeps the logs and goroutines of a failed test's nodes. It is safe for concurrent use.
type postmortem struct {
	t   testing.TB
	dir string

	mu    sync.Mutex // guards what follows
	nodes []*node
	kept  map[string]int // the number of logs for each name, which several nodes may have
}

// postmortems maps each testing.TB to its *postmortem.
var postmortems sync.Map

func postmortemOf(t testing.TB) *postmortem {
	name := regexp.MustCompile(`\W+`).ReplaceAllString(t.Name(), "_")
	dir, err := filepath.Abs(fmt.Sprintf("%s/%.100s-%d", failuresDir, name, time.Now().UnixMicro()))
	if err != nil {
		t.Fatal(err)
	}
	p, _ := postmortems.LoadOrStore(t, &postmortem{t: t, dir: dir, kept: map[string]int{}})
	return p.(*postmortem)
}

func (p *postmortem) add(n *node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nodes = append(p.nodes, n)
}

// dumpAll dumps all nodes at once, because one's exit could end a stall of the others.
func (p *postmortem) dumpAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	dumpGoroutines(p.nodes...)
}

// keep saves a log, and shows its last lines before the goroutines.
func (p *postmortem) keep(name, log string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.kept[name]++
	file := filepath.Join(p.dir, fmt.Sprintf("%s.%d.log", name, p.kept[name]))
	if err := errors.Join(os.MkdirAll(p.dir, 0o755), os.WriteFile(file, []byte(log), 0o644)); err != nil {
		p.t.Errorf("keep the log of %s: %v", name, err)
	}
	beforeDump, _, _ := strings.Cut(log, dumpStart)
	lines := strings.Split(beforeDump, "\n")
	last := strings.Join(lines[max(0, len(lines)-40):], "\n")
	p.t.Logf("the log and any goroutines of %s are in %s; the log ends with:\n%s", name, file, last)
}

// dumpGoroutines makes the nodes that are running log their goroutines and exit. Unlike /debug/pprof/, a signal
// needs no token or network, and works with earlier releases.
func dumpGoroutines(nodes ...*node) {
	var exits sync.WaitGroup
	for _, n := range nodes {
		cmd := n.cmd
		if cmd == nil || cmd.Process.Signal(syscall.SIGQUIT) != nil {
			continue
		}
		cmd.Process.Signal(sigCont) // It may be frozen.
		exits.Go(func() {
			defer time.AfterFunc(30*time.Second, func() { cmd.Process.Kill() }).Stop()
			cmd.Process.Wait()
		})
	}
	exits.Wait()
}

// failOnPurposeVar makes TestFailureKeepsLogsAndGoroutines the test that fails.
const failOnPurposeVar = "E2E_FAIL_ON_PURPOSE"

func TestFailureKeepsLogsAndGoroutines(t *testing.T) {
	t.Parallel()
	if os.Getenv(failOnPurposeVar) != "" {
		failWithThreeNodes(t)
	}
	failing := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	failing.Env = append(os.Environ(), failOnPurposeVar+"=1", programVar+"="+binary)
	out, _ := failing.CombinedOutput()
	named := regexp.MustCompile(`goroutines of (\w+) are in (.+);`).FindAllStringSubmatch(string(out), -1)
	if len(named) != 3 {
		t.Fatalf("the failure names %d logs, want 3:\n%s", len(named), out)
	}
	defer os.RemoveAll(filepath.Dir(named[0][2]))
	for _, match := range named {
		for _, want := range []string{"[INFO]", "main.main()"} {
			if !strings.Contains(read(t, match[2]), want) {
				t.Errorf("the kept log of %s lacks %q", match[1], want)
			}
		}
	}
}

// failWithThreeNodes fails with a node that runs, one that is frozen, and one that the test kills afterwards.
func failWithThreeNodes(t *testing.T) {
	nodes := newNodes(t, 3)
	for _, n := range nodes {
		n.args = append(n.args, "--token", "0123456789abcdef0123456789abcdef")
		n.start()
		await(t, time.Minute, func() error {
			if r := send(http.MethodGet, n.url("/readyz"), ""); r.status != http.StatusOK || !strings.Contains(n.logText(), "[INFO]") {
				return fmt.Errorf("%s is not ready, or has logged nothing: %s", n.name, r.body)
			}
			return nil
		})
	}
	nodes[1].signal(sigStop)
	defer nodes[2].kill()
	t.Fatal("failing on purpose")
}

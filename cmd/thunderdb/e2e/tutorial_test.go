package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The tutorial's commands run in order as they are written, except for the loopback address.
func TestTutorialRunsAsWritten(t *testing.T) {
	t.Parallel()
	need(t, "bash", "curl")
	page := strings.ReplaceAll(read(t, "../../../docs/start/tutorial.md"), "127.0.0.1", newNodes(t, 1)[0].ip)
	scripts, steps := shellBlocks(page), tour(page)
	if len(scripts) != 1 || len(steps) < 21 {
		t.Fatalf("the tutorial has %d scripts and %d commands", len(scripts), len(steps))
	}
	shell := tutorialShell{t: t, dir: t.TempDir()}
	// The nodes are not children of this process, so it cannot wait for their last writes.
	t.Cleanup(func() { await(t, time.Minute, func() error { return os.RemoveAll(shell.dir) }) })
	write(t, filepath.Join(shell.dir, "node.sh"), scripts[0])
	for _, s := range steps {
		switch {
		case strings.HasPrefix(s.command, "export "):
			shell.env = append(shell.env, strings.TrimPrefix(s.command, "export "))
		case s.command == "thunderdb status": // a failure takes a few seconds to show
			awaitEvery(t, statusInterval, 2*time.Minute, func() error { return shell.check(s) })
		default:
			if err := shell.check(s); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// tutorialShell runs commands in one directory, with the variables that have been exported so far.
type tutorialShell struct {
	t   *testing.T
	dir string
	env []string
}

// check runs a step and compares its output with the page's. The nodes that it starts are killed
// when the test ends.
func (sh *tutorialShell) check(s step) error {
	cmd := exec.Command("bash", "-c", s.command)
	cmd.Dir = sh.dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	cmd.Env = append(cmd.Env, sh.env...)
	if strings.Contains(s.command, "--wait") {
		cmd.Env = append(cmd.Env, "THUNDERDB_TIMEOUT=3m")
	}
	cmd.SysProcAttr = ownGroup()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if cmd.Process != nil && strings.HasPrefix(s.command, "sh node.sh") {
		sh.t.Cleanup(func() { killGroup(cmd.Process) })
	}
	const degraded = 4
	if s.command == "thunderdb status" && cmd.ProcessState.ExitCode() == degraded {
		err = nil
	}
	if err != nil || !s.want.MatchString(plain(string(out))) {
		return fmt.Errorf("$ %s\n%s%s(%w) want:\n%v", s.command, out, &stderr, err, s.want)
	}
	return nil
}

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// machine is one of those that docs/operate/change-the-cluster.md is about, with the settings of deploy/systemd.
type machine struct {
	*node
	settings string // the file
	disk     string
}

// The commands of the operator's guide do what it says, in its order, on one cluster.
func TestOperationsGuide(t *testing.T) {
	t.Parallel()
	need(t, "bash")
	machines := newMachines(t, 5)
	of := func(name string) *machine {
		i, err := strconv.Atoi(strings.TrimPrefix(name, "n"))
		if err != nil {
			t.Fatal(err)
		}
		return machines[i-1]
	}
	for _, m := range machines[:3] {
		m.start()
	}
	await(t, 2*time.Minute, func() error { return machines[0].run("thunderdb status --wait --timeout 1m") })

	// What happens before the commands of a chapter.
	happens := map[string]func(){
		"Replace a disk": func() {
			m := of("n2")
			m.kill()
			if err := os.RemoveAll(m.disk); err != nil {
				t.Fatal(err)
			}
		},
		"Replace a machine": func() { of("n3").kill() },
		"Several lost nodes": func() {
			for _, name := range []string{"n2", "n5"} {
				of(name).kill()
			}
			await(t, 2*time.Minute, func() error {
				return machines[0].run(`[ $(thunderdb status -o json | grep -o '"status":"down"' | wc -l) = 2 ]`)
			})
		},
	}
	guide := read(t, "../../../docs/operate/change-the-cluster.md") +
		read(t, "../../../docs/operate/recover.md") +
		read(t, "../../../docs/operate/backup.md")
	steps := 0
	for _, chapter := range strings.Split(guide, "\n## ")[1:] {
		title, text, _ := strings.Cut(chapter, "\n")
		if event := happens[title]; event != nil {
			event()
			delete(happens, title)
		}
		for _, step := range tour(text) {
			steps++
			m := machines[0]
			if step.on != "" {
				m = of(step.on)
			}
			await(t, 3*time.Minute, func() error {
				out, err := m.do(step.command)
				if got := plain(out); err != nil || !step.want.MatchString(got) {
					return fmt.Errorf("%s: %s$ %s\n%s\n(%w) want:\n%v", title, step.on, step.command, got, err, step.want)
				}
				return nil
			})
		}
	}
	if steps < 15 || len(happens) > 0 {
		t.Errorf("the guide has %d commands, and no chapters for %v", steps, happens)
	}
}

// newMachines returns machines whose nodes are not started.
func newMachines(t *testing.T, count int) []*machine {
	nodes := newNodes(t, count)
	subnet := strings.TrimSuffix(nodes[0].ip, "1")
	certs := filepath.Join(t.TempDir(), "certs")
	addresses := []string{"certs", "node", "--dir", certs}
	for _, n := range nodes {
		addresses = append(addresses, n.ip)
	}
	for _, args := range [][]string{{"certs", "ca", "--dir", certs}, addresses} {
		if _, errs, code := nodes[0].try(args...); code != 0 {
			t.Fatalf("%v: %s", args, errs)
		}
	}
	common, own, found := strings.Cut(read(t, "../../../deploy/systemd/thunderdb.env"), "# Different on each node.")
	if !found {
		t.Fatal("thunderdb.env lacks the comment that introduces the per-node settings")
	}
	var machines []*machine
	for _, n := range nodes {
		m := &machine{node: n, settings: filepath.Join(t.TempDir(), "thunderdb.env"), disk: t.TempDir()}
		mine := strings.ReplaceAll(strings.ReplaceAll(own, "n1", n.name), "10.0.0.1", n.ip)
		text := strings.NewReplacer("10.0.0.", subnet, "/etc/thunderdb/certs", certs, "/var/lib/thunderdb", m.disk).Replace(common + mine)
		if err := os.WriteFile(m.settings, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		m.inside = []string{"bash", "-c", `set -a; . "$0"; exec "$@"`, m.settings}
		m.args = []string{"serve"}
		machines = append(machines, m)
	}
	return machines
}

// run is do for what prints nothing that matters.
func (m *machine) run(line string) error {
	out, err := m.do(line)
	if err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return nil
}

// do runs a line in a shell of the machine, and returns what it prints. Where the line is for
// systemd, the test does that.
func (m *machine) do(line string) (string, error) {
	switch line {
	case "systemctl start thunderdb":
		m.start()
		return "", nil
	case "systemctl restart thunderdb":
		err := m.stop()
		m.start()
		return "", err
	}
	line = strings.NewReplacer("/etc/thunderdb/thunderdb.env", m.settings, "/mnt/backups", filepath.Join(filepath.Dir(m.settings), "backups")).Replace(line)
	args := append(m.inside[1:], "bash", "-c", line)
	cmd := exec.CommandContext(m.t.Context(), m.inside[0], args...)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if exit := new(exec.ExitError); errors.As(err, &exit) && strings.HasPrefix(line, "thunderdb status") && exit.ExitCode() > 2 {
		err = nil // which tells the state
	}
	return string(out), err
}

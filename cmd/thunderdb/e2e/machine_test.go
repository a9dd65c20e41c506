package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// machine is one of those that docs/operate/change-the-cluster.md is about, with the settings of deploy/systemd.
type machine struct {
	*node
	settings string // the file
	disk     string
	certs    string
	disabled bool            // Its node does not start at boot.
	server   *testenv.Server // It is the Redis server of its store, or nil.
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
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM([]byte(read(t, filepath.Join(certs, "ca.crt"))))
	var machines []*machine
	for _, n := range nodes {
		m := &machine{node: n, settings: filepath.Join(t.TempDir(), "thunderdb.env"), disk: t.TempDir(), certs: certs}
		mine := strings.ReplaceAll(strings.ReplaceAll(own, "n1", n.name), "10.0.0.1", n.ip)
		text := strings.NewReplacer("10.0.0.", subnet, "/etc/thunderdb/certs", certs, "/var/lib/thunderdb", m.disk).Replace(common + mine)
		if err := os.WriteFile(m.settings, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		m.inside = []string{"bash", "-c", `set -a; . "$0"; exec "$@"`, m.settings}
		m.args = []string{"serve"}
		m.base = "https://" + n.ip + ":8080"
		m.opts.Token = strings.TrimSpace(read(t, filepath.Join(certs, "token")))
		m.opts.TLS = &tls.Config{RootCAs: authorities}
		machines = append(machines, m)
	}
	return machines
}

// do runs a line in a shell of the machine, and returns what it prints. Where the line is for
// systemd, the test does that.
func (m *machine) do(line string) (string, error) {
	switch line {
	case "systemctl start thunderdb":
		m.start()
		return "", nil
	case "systemctl disable --quiet thunderdb":
		m.disabled = true
		return "", nil
	case "systemctl restart thunderdb":
		err := m.stop()
		m.start()
		return "", err
	}
	out, err := m.shell(strings.ReplaceAll(line, "/etc/thunderdb/thunderdb.env", m.settings)).CombinedOutput()
	if exit := new(exec.ExitError); errors.As(err, &exit) && line == "thunderdb status" && exit.ExitCode() > 2 {
		err = nil // which tells the state
	}
	return string(out), err
}

// shell returns the command that runs a line in a shell which has loaded the machine's settings.
func (m *machine) shell(line string) *exec.Cmd {
	cmd := exec.CommandContext(m.t.Context(), m.inside[0], slices.Concat(m.inside[1:], []string{"bash", "-c", line})...)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	return cmd
}

// set changes the variable THUNDERDB_<name> in the machine's settings.
func (m *machine) set(name, value string) {
	m.t.Helper()
	text := fmt.Sprintf("%sTHUNDERDB_%s=%s\n", read(m.t, m.settings), name, value)
	if err := os.WriteFile(m.settings, []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// sendSignal signals the node if it is running.
func (m *machine) sendSignal(signal syscall.Signal) {
	m.t.Helper()
	if m.cmd == nil {
		return
	}
	if err := m.cmd.Process.Signal(signal); err != nil {
		m.t.Fatal(err)
	}
}

// redis returns a client of a database, which the caller must close.
func (m *machine) redis(db int) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: m.ip + ":6379", DB: db, Password: m.opts.Token, TLSConfig: m.opts.TLS,
		Protocol: 2, ReadTimeout: time.Minute, MaxRetries: -1, DialerRetries: 1,
	})
}

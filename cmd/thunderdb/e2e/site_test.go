package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// site is a private network of hosts on one switch. It has no link to the machine that runs the test,
// so every command runs on one of its hosts.
type site struct {
	t     *testing.T
	hub   *host
	hosts []*host
}

// host is a machine with its own interfaces, host name and hosts file.
type host struct {
	t     *testing.T
	name  string
	ip    string   // on the site's switch
	dir   string   // the working directory of its commands
	pid   string   // of the process that keeps its namespaces
	enter []string // begins the command line of what runs on it
	node  *node    // the latest one that was started
}

// allSeeds lists the first three hosts of a site.
const allSeeds = "10.77.0.1,10.77.0.2,10.77.0.3"

// newSite returns the hosts h1 to h<count> at 10.77.0.1 and up.
func newSite(t *testing.T, count int) *site {
	t.Helper()
	s := &site{t: t, hub: newHost(t, "hub")}
	s.hub.sh("ip link add br0 up type bridge")
	for range count {
		s.addHost()
	}
	return s
}

func (s *site) addHost() *host {
	s.t.Helper()
	number := len(s.hosts) + 1
	h := newHost(s.t, fmt.Sprint("h", number))
	h.ip = fmt.Sprint("10.77.0.", number)
	s.hub.sh("ip link add port%d up master br0 type veth peer name eth0 netns %s", number, h.pid)
	h.sh("ip addr add %s/24 dev eth0 && ip link set eth0 up", h.ip)
	s.hosts = append(s.hosts, h)
	return h
}

// newHost returns a host with only loopback, on which no name server answers.
func newHost(t *testing.T, name string) *host {
	t.Helper()
	need(t, "unshare", "nsenter", "ip", "nft", "curl")
	if out, err := exec.Command("unshare", "-n", "-m", "-u", "true").CombinedOutput(); err != nil {
		lack(t, "namespaces cannot be made here: %v: %s", err, out)
	}
	keeper := exec.Command("unshare", "-n", "-m", "-u", "sleep", "3600")
	startUntilCleanup(t, keeper)
	h := &host{t: t, name: name, dir: t.TempDir(), pid: strconv.Itoa(keeper.Process.Pid)}
	await(t, time.Minute, func() error {
		if command := read(t, "/proc/"+h.pid+"/comm"); command != "sleep\n" {
			return fmt.Errorf("the namespaces of %s do not exist yet: it runs %s", name, command)
		}
		return nil
	})
	h.enter = []string{"nsenter", "-t", h.pid, "-n", "-m", "-u", "env", "-C", h.dir}
	h.setHosts()
	h.sh("echo nameserver 127.0.0.1 >resolv.conf && mount --bind resolv.conf /etc/resolv.conf && mount --bind hosts /etc/hosts")
	h.sh("hostname %s && ip link set lo up", name)
	return h
}

// try runs a shell command on the host, with the program under test as thunderdb.
func (h *host) try(format string, args ...any) (string, error) {
	cmd := exec.Command(h.enter[0], slices.Concat(h.enter[1:], []string{"sh", "-c", fmt.Sprintf(format, args...)})...)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"), "no_proxy=*")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// sh is try for a command that must succeed.
func (h *host) sh(format string, args ...any) string {
	h.t.Helper()
	out, err := h.try(format, args...)
	if err != nil {
		h.t.Fatalf("%s: %s: %v\n%s", h.name, fmt.Sprintf(format, args...), err, out)
	}
	return out
}

// send makes a request from the host to one of its own ports, on a new connection. Loops use it, because starting
// curl costs far more than the request.
func (h *host) send(method string, port int, path, body string) reply {
	transport := &http.Transport{DialContext: h.dial, DisableKeepAlives: true}
	return sendBy(&http.Client{Transport: transport, Timeout: 30 * time.Second}, method, fmt.Sprintf("http://127.0.0.1:%d%s", port, path), body)
}

// setHosts replaces the lines of the host's hosts file.
func (h *host) setHosts(lines ...string) {
	h.t.Helper()
	text := strings.Join(append(lines, "127.0.0.1 localhost\n"), "\n")
	if err := os.WriteFile(filepath.Join(h.dir, "hosts"), []byte(text), 0o644); err != nil {
		h.t.Fatal(err)
	}
}

// addDefaultNetwork gives the host another network, which has its default route and leads nowhere.
func (h *host) addDefaultNetwork(device, prefix string) {
	h.t.Helper()
	h.sh("ip link add %s up type veth peer name unused && ip link set unused up", device)
	h.sh("ip addr add %s dev %s && ip route add default dev %[2]s", prefix, device)
}

// drop discards the packets that arrive from the switch and match an nftables expression.
func (h *host) drop(match string) {
	h.t.Helper()
	h.sh("nft 'add table ip fault; add chain ip fault in { type filter hook input priority 0; }; add rule ip fault in iif eth0 %s drop'", match)
}

// dropNothing undoes drop.
func (h *host) dropNothing() {
	h.t.Helper()
	h.sh("nft delete table ip fault")
}

// serve starts a node that listens on the default ports of all interfaces, unless args say otherwise.
func (h *host) serve(args ...string) {
	h.t.Helper()
	n := newNode(h.t, h.name, h.ip)
	n.inside = h.enter
	n.args = append([]string{"serve", "--insecure", "--http", "0.0.0.0:8080", "--gossip", "0.0.0.0:7946", "--peer", "0.0.0.0:7947"}, args...)
	n.start()
	h.node = n
}

// serve starts a node on each host, and waits until they are one cluster.
func (s *site) serve(args ...string) {
	s.t.Helper()
	for _, h := range s.hosts {
		h.serve(args...)
	}
	s.awaitOK()
}

// awaitOK waits until all hosts report a healthy cluster of them all, without warnings about the network.
func (s *site) awaitOK() {
	s.t.Helper()
	for _, h := range s.hosts {
		h.await("thunderdb status --wait --timeout 1s", func(out string) bool {
			healthy := strings.HasPrefix(out, "OK: all keys") && !strings.Contains(out, "UDP") && !strings.Contains(out, "joining")
			return healthy && strings.Count(out, " alive ") == len(s.hosts)
		})
	}
}

// shareKeys checks that each host reads what each has written.
func (s *site) shareKeys() {
	s.t.Helper()
	for _, writer := range s.hosts {
		writer.sh("curl -sSf -X PUT -d from-%s localhost:8080/v1/kv/%[1]s", writer.name)
		for _, reader := range s.hosts {
			reader.wantKey(writer.name, "from-"+writer.name)
		}
	}
}

func (h *host) wantKey(key, want string) {
	h.t.Helper()
	if got := h.sh("curl -sSf localhost:8080/v1/kv/%s", key); got != want {
		h.t.Errorf("%s reads %q at %s, want %q", h.name, got, key, want)
	}
}

// await repeats a command until its output is as wanted, and returns that.
func (h *host) await(command string, wanted func(out string) bool) (out string) {
	h.t.Helper()
	// Each attempt starts processes, so there are few of them.
	err := launch.Await(context.Background(), time.Second, 2*time.Minute, func() error {
		out, _ = h.try("%s", command)
		if !wanted(out) {
			return fmt.Errorf("%s: %s prints:\n%s", h.name, command, out)
		}
		return nil
	})
	if err != nil {
		h.t.Fatal(err)
	}
	return out
}

// awaitText waits until a command prints all of the texts, and returns its output.
func (h *host) awaitText(command string, texts ...string) string {
	h.t.Helper()
	return h.await(command, func(out string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
	})
}

// awaitHeadline waits until the state and the advice that status prints first have all of the texts.
func (h *host) awaitHeadline(texts ...string) string {
	h.t.Helper()
	return h.awaitText("thunderdb status | head -2", texts...)
}

// awaitLog waits until the node's log has all of the texts.
func (h *host) awaitLog(texts ...string) {
	h.t.Helper()
	awaitEvery(h.t, statusInterval, 2*time.Minute, func() error { return mentions(h.node.logText(), texts...) })
}

// awaitFailure waits until the node has logged all of the texts, and has exited with an error.
func (h *host) awaitFailure(texts ...string) {
	h.t.Helper()
	h.awaitLog(texts...)
	err := h.node.cmd.Wait()
	h.node.cmd = nil
	if err == nil {
		h.t.Errorf("%s has exited with code 0", h.name)
	}
}

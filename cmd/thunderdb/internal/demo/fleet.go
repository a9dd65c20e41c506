package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/launch"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/server"
)

// fleet manages the nodes of demo --chaos. Each is a child process of this program with a disk store. All
// methods except start and close are safe for concurrent use.
type fleet struct {
	page    string // the web console's host:port; the nodes use the following ports
	nodes   []*node
	say     func(format string, args ...any)
	running sync.WaitGroup
	open    context.Context // canceled by close
	cancel  context.CancelFunc

	damaging    sync.Mutex // It is held while a store is damaged, and taken before a node's mu.
	outstanding atomic.Pointer[outstanding]
}

// The states of a node.
const (
	nodeUp       = "up"
	nodeStarting = "starting" // started, resumed or reconnected, but not ready yet
	nodeKilled   = "killed"
	nodePaused   = "paused"
	nodeCut      = "cut"
)

// node is a child process that runs the demo-node command.
type node struct {
	cfg server.Config
	log string // the path of the log file
	dir string // the store's directory

	mu     sync.Mutex // guards what follows
	state  string
	cmd    *exec.Cmd
	orders io.WriteCloser // the process's standard input; see RunNode
	ended  chan struct{}  // closed when the process has exited
}

// newFleet configures count nodes that keep their stores and logs in dir. It does not start them.
func newFleet(cfg server.Config, count int, dir string, say func(string, ...any)) (*fleet, error) {
	http, err := newPorts("http", cfg.Listen.HTTP)
	if err != nil {
		return nil, err
	}
	if http.first == 0 {
		http, err = freePorts(http.host, 1+count)
	} else {
		err = http.claim(1 + count) // An unrelated node on these ports would be mistaken for one of ours.
	}
	if err != nil {
		return nil, err
	}
	inner, err := freePorts("127.0.0.1", 2*count)
	if err != nil {
		return nil, err
	}
	f := &fleet{page: http.of(0), say: say}
	cfg.Cluster.Temporary = true
	var seeds []string
	for i := range count {
		seeds = append(seeds, inner.of(i))
	}
	for i := range count {
		cfg.Name = fmt.Sprintf("n%d", i+1)
		cfg.Listen.HTTP = http.of(1 + i)
		cfg.Listen.Gossip = inner.of(i)
		cfg.Listen.Peer = inner.of(count + i)
		store := filepath.Join(dir, cfg.Name)
		cfg.Store.URL = "disk:" + store
		if i > 0 { // The first node bootstraps the cluster.
			cfg.Cluster.Join = seeds
		}
		if err := cfg.Validate(); err != nil {
			return nil, err
		}
		f.nodes = append(f.nodes, &node{cfg: cfg, log: filepath.Join(dir, cfg.Name+".log"), dir: store, state: nodeKilled})
	}
	f.open, f.cancel = context.WithCancel(context.Background())
	return f, nil
}

// start starts all nodes, and returns when they are ready.
func (f *fleet) start(ctx context.Context) error {
	for _, n := range f.nodes {
		if err := f.act("heal", n.cfg.Name); err != nil {
			return err
		}
	}
	for _, n := range f.nodes {
		for n.status() != nodeUp {
			if n.status() == nodeKilled {
				return fmt.Errorf("%s failed to start", n.cfg.Name) // launch prints the reason.
			}
			if !sleep.For(ctx, pollEvery) {
				return ctx.Err()
			}
		}
	}
	return nil
}

// pollEvery is the interval between readiness checks of a starting node.
const pollEvery = 50 * time.Millisecond

// close kills all node processes and waits for them to exit.
func (f *fleet) close() {
	f.cancel()
	f.damaging.Lock() // A fault in progress may still restart its node.
	defer f.damaging.Unlock()
	for _, n := range f.nodes {
		n.mu.Lock()
		if n.state != nodeKilled {
			n.kill()
		}
		n.mu.Unlock()
	}
	f.running.Wait()
}

// launch starts a node's process. The caller holds n.mu.
func (f *fleet) launch(n *node) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, NodeCommand)
	cmd.SysProcAttr = ownProcessGroup()
	if n.orders, err = cmd.StdinPipe(); err != nil {
		return err
	}
	if err := launch.Start(cmd, n.log); err != nil {
		return err
	}
	ended := make(chan struct{})
	n.cmd = cmd
	n.ended = ended
	f.running.Go(func() {
		_ = cmd.Wait() // Either it was killed, or its log explains the exit.
		close(ended)
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.cmd == cmd && n.state != nodeKilled {
			n.state = nodeKilled
			f.say("%s exited unexpectedly: %s", n.cfg.Name, n.lastLogLine())
		}
	})
	return json.NewEncoder(n.orders).Encode(n.cfg)
}

// awaitReady polls a starting or resumed node, and marks it as up once it is ready.
func (f *fleet) awaitReady(n *node) {
	c, err := client.Options{Timeout: time.Second, HTTP: nodehttp.Direct(nil)}.New(n.cfg.Listen.HTTP)
	if err != nil {
		return // This cannot happen, because newFleet has validated the address.
	}
	defer c.Close()
	for n.status() == nodeStarting {
		if c.Ready(context.Background()) != nil {
			time.Sleep(pollEvery)
			continue
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.state == nodeStarting {
			n.state = nodeUp
			f.say("%s is up at http://%s", n.cfg.Name, n.cfg.Listen.HTTP)
		}
		return
	}
}

func (n *node) status() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state
}

// lastLogLine returns the last line of the node's log.
func (n *node) lastLogLine() string {
	text, err := os.ReadFile(n.log)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return lines[len(lines)-1]
}

// The errors of act.
var (
	errNoSuch    = errors.New("no such")
	errPointless = errors.New("nothing to do")
)

// acts returns the names of the faults that this operating system supports.
func (f *fleet) acts() []string {
	if canPause {
		return []string{"kill", "pause", "cut", "damage"}
	}
	return []string{"kill", "cut", "damage"}
}

// act applies an action to the named node: either a fault listed by acts, or "heal", which undoes every fault
// except "damage".
func (f *fleet) act(act, name string) error {
	i := slices.IndexFunc(f.nodes, func(n *node) bool { return n.cfg.Name == name })
	if i < 0 {
		return fmt.Errorf("%w node %q: want n1 to n%d", errNoSuch, name, len(f.nodes))
	}
	if act != "heal" && !slices.Contains(f.acts(), act) {
		return fmt.Errorf("%w action %q: want %s or heal", errNoSuch, act, strings.Join(f.acts(), ", "))
	}
	n := f.nodes[i]
	if act == "damage" {
		return f.damage(n)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pointless(act) {
		return fmt.Errorf("%w: %s is %s", errPointless, name, n.state)
	}
	var err error
	switch act {
	case "heal":
		return f.heal(n)
	case "kill":
		n.kill()
	case "pause":
		n.state = nodePaused
		err = suspend(n.cmd.Process)
	case "cut":
		n.state = nodeCut
		err = n.order(orderCut)
	}
	f.say("%s is %s", name, n.state)
	return err
}

// faulted reports whether the node is killed, paused or partitioned. The caller holds mu.
func (n *node) faulted() bool { return n.state != nodeUp && n.state != nodeStarting }

// pointless reports whether act would change nothing. The caller holds mu.
func (n *node) pointless(act string) bool {
	switch act {
	case "heal":
		return !n.faulted()
	case "kill":
		return n.state == nodeKilled
	}
	return n.faulted()
}

// kill terminates the process without a graceful shutdown, and waits for it to exit. The caller holds mu.
func (n *node) kill() {
	n.state = nodeKilled
	_ = n.cmd.Process.Kill() // It may have exited already.
	<-n.ended
}

func (n *node) order(o string) error { return json.NewEncoder(n.orders).Encode(o) }

// heal restarts, resumes or reconnects a node, depending on its fault. The caller holds n.mu.
func (f *fleet) heal(n *node) error {
	var err error
	switch n.state {
	case nodeKilled:
		err = f.launch(n)
	case nodePaused:
		err = resume(n.cmd.Process)
	case nodeCut:
		err = n.order(orderReconnect)
	}
	if err != nil {
		return err
	}
	n.state = nodeStarting
	f.running.Go(func() { f.awaitReady(n) })
	return nil
}

// away returns the names of the nodes that are killed, paused or partitioned.
func (f *fleet) away() (names []string) {
	for _, n := range f.nodes {
		n.mu.Lock()
		if n.faulted() {
			names = append(names, n.cfg.Name)
		}
		n.mu.Unlock()
	}
	return names
}

// notice returns a warning if more nodes are unavailable than the cluster tolerates, and "" otherwise.
func (f *fleet) notice() string {
	if len(f.away()) < 2 {
		return ""
	}
	return "Too many nodes are unavailable for a quorum: some requests wait until one recovers."
}

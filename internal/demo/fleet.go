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
	"github.com/thunderdb/thunderdb/internal/demo/launch"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/server"
)

// fleet is the nodes of demo --chaos, each a process of this program, with its store on disk. Its
// methods are safe for concurrent use, but for newFleet, start and close.
type fleet struct {
	page    string // host:port for the page; the nodes have the next ports
	nodes   []*node
	say     func(format string, args ...any)
	running sync.WaitGroup
	open    context.Context // It ends with close.
	cancel  context.CancelFunc

	damaging    sync.Mutex // It is held while a store is damaged, and taken before a node's mu.
	outstanding atomic.Pointer[outstanding]
}

// The states of a node.
const (
	nodeUp       = "up"
	nodeStarting = "starting" // or just resumed or connected, and not yet ready
	nodeKilled   = "killed"
	nodePaused   = "paused"
	nodeCut      = "cut"
)

// node is a process that demo-node runs in.
type node struct {
	cfg server.Config
	log string // file
	dir string // It holds the store.

	mu     sync.Mutex // guards what follows
	state  string
	cmd    *exec.Cmd
	orders io.WriteCloser // see RunNode
	ended  chan struct{}  // the process has
}

// newFleet returns nodes that are not started, and keep what they have in dir.
func newFleet(cfg server.Config, count int, dir string, say func(string, ...any)) (*fleet, error) {
	http, err := newPorts("http", cfg.Listen.HTTP)
	if err != nil {
		return nil, err
	}
	if http.first == 0 {
		http, err = freePorts(http.host, 1+count)
	} else {
		err = http.claim(1 + count) // a node that is there would be taken for one of these
	}
	if err != nil {
		return nil, err
	}
	inner, err := freePorts("127.0.0.1", 2*count)
	if err != nil {
		return nil, err
	}
	f := &fleet{page: http.of(0), say: say}
	var seeds []string
	for i := range count {
		seeds = append(seeds, inner.of(i))
	}
	for i := range count {
		cfg.Name = fmt.Sprintf("n%d", i+1)
		cfg.Listen.HTTP, cfg.Listen.Gossip, cfg.Listen.Peer = http.of(1+i), inner.of(i), inner.of(count+i)
		store := filepath.Join(dir, cfg.Name)
		cfg.Store.URL = "disk:" + store
		if i > 0 { // the first founds the cluster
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
				return fmt.Errorf("%s failed to start", n.cfg.Name) // it was said why
			}
			if !sleep.For(ctx, pollEvery) {
				return ctx.Err()
			}
		}
	}
	return nil
}

// pollEvery is how often nodes that start are asked whether they are ready.
const pollEvery = 50 * time.Millisecond

// close ends all processes at once.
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

// launch starts the process of a node, of which the caller holds mu.
func (f *fleet) launch(n *node) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, NodeCommand)
	cmd.SysProcAttr = apart()
	if n.orders, err = cmd.StdinPipe(); err != nil {
		return err
	}
	if err := launch.Start(cmd, n.log); err != nil {
		return err
	}
	ended := make(chan struct{})
	n.cmd, n.ended = cmd, ended
	f.running.Go(func() {
		_ = cmd.Wait() // it was killed, or its log says why it ended
		close(ended)
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.cmd == cmd && n.state != nodeKilled {
			n.state = nodeKilled
			f.say("%s exited unexpectedly: %s", n.cfg.Name, n.lastWords())
		}
	})
	return json.NewEncoder(n.orders).Encode(n.cfg)
}

// awaitReady notes when a node that starts, or goes on, is ready.
func (f *fleet) awaitReady(n *node) {
	c, err := client.Options{Timeout: time.Second, HTTP: nodehttp.Direct(nil)}.New(n.cfg.Listen.HTTP)
	if err != nil {
		return // its configuration was checked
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

// lastWords returns the last line of its log.
func (n *node) lastWords() string {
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

// acts returns what can be done to nodes on this system, beside heal.
func (f *fleet) acts() []string {
	if canPause {
		return []string{"kill", "pause", "cut", "damage"}
	}
	return []string{"kill", "cut", "damage"}
}

// act does something to a node: one of acts, or heal, which undoes any but damage.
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

// hurt reports whether something was done to the node. The caller holds mu.
func (n *node) hurt() bool { return n.state != nodeUp && n.state != nodeStarting }

// pointless reports whether act would change nothing. The caller holds mu.
func (n *node) pointless(act string) bool {
	switch act {
	case "heal":
		return !n.hurt()
	case "kill":
		return n.state == nodeKilled
	}
	return n.hurt()
}

// kill ends the process as a power cut does. The caller holds mu.
func (n *node) kill() {
	n.state = nodeKilled
	_ = n.cmd.Process.Kill() // it may have ended
	<-n.ended
}

func (n *node) order(o string) error { return json.NewEncoder(n.orders).Encode(o) }

// heal has a node be as before. The caller holds mu.
func (f *fleet) heal(n *node) error {
	var err error
	switch n.state {
	case nodeKilled:
		err = f.launch(n)
	case nodePaused:
		err = resume(n.cmd.Process)
	case nodeCut:
		err = n.order(orderMend)
	}
	if err != nil {
		return err
	}
	n.state = nodeStarting
	f.running.Go(func() { f.awaitReady(n) })
	return nil
}

// away returns the names of the nodes that something was done to.
func (f *fleet) away() (names []string) {
	for _, n := range f.nodes {
		n.mu.Lock()
		if n.hurt() {
			names = append(names, n.cfg.Name)
		}
		n.mu.Unlock()
	}
	return names
}

// notice says so if more nodes are away than the cluster promises to do without.
func (f *fleet) notice() string {
	if len(f.away()) < 2 {
		return ""
	}
	return "Too many nodes are unavailable for a quorum: some requests wait until one recovers."
}

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// Each documented way to start a cluster survives a restart of each node with the same command. The
// commands come from the documents, and run with their own ports on a private host. The Compose tests
// cover docker-compose.yml.
func TestFirstClusterSurvivesRestarts(t *testing.T) {
	t.Parallel()
	// The scenarios mostly wait, so they share one slot of -parallel.
	var running sync.WaitGroup
	for name, start := range map[string]func(*firstCluster){
		"help":             (*firstCluster).startByHelp,
		"bootstrap-expect": (*firstCluster).startByBootstrapExpect,
		"tutorial":         (*firstCluster).startByTutorial,
		"README":           (*firstCluster).startByReadme,
	} {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				c := &firstCluster{host: newHost(t, "laptop")}
				start(c)
				c.restartEachNode()
			})
		})
	}
	running.Wait()
}

// firstCluster is a cluster on one host.
type firstCluster struct {
	*host
	nodes []*node // those that can be restarted alone
	ports []int   // of all nodes, for HTTP
	id    string  // of the cluster, once a node has reported it

	mu           sync.Mutex // guards acknowledged
	acknowledged []string   // keys, each of which is also its value
}

// run starts thunderdb on the host, with arguments that are separated by spaces. A node has the default store.
func (h *host) run(args string) *node { return h.runProgram(binary, args) }

func (h *host) runProgram(program, args string) *node {
	n := newNode(h.t, h.name, "127.0.0.1")
	n.program = program
	n.env = nil
	n.inside = h.enter
	n.args = strings.Fields(args)
	n.start()
	return n
}

// add starts a node, and waits until it listens at the HTTP port that it should take.
func (c *firstCluster) add(port int, args string) *node { return c.addProgram(binary, port, args) }

func (c *firstCluster) addProgram(program string, port int, args string) *node {
	n := c.runProgram(program, args)
	c.nodes = append(c.nodes, n)
	c.ports = append(c.ports, port)
	c.awaitText(fmt.Sprintf("curl -si 127.0.0.1:%d/livez", port), "200 OK")
	return n
}

// find returns the first group of each match in a document, of which there must be at least count.
func (c *firstCluster) find(text, pattern string, count int) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	if len(found) < count {
		c.t.Fatalf("%s matches %q, want %d commands", pattern, found, count)
	}
	return found
}

func (c *firstCluster) startByHelp() {
	examples := c.find(c.sh("thunderdb serve --help"), `(?m)^  thunderdb (serve[^#\[\n]*)(?:#|$)`, 2)
	c.add(8080, examples[0])
	c.add(8081, examples[1])
	c.add(8082, examples[1])
	for i, port := range []string{"7946", "7956", "7966"} {
		c.nodes[i].dir = filepath.Join(c.dir, "thunderdb-data", port)
	}
}

func (c *firstCluster) startByBootstrapExpect() {
	for port := 8080; port <= 8082; port++ {
		c.add(port, "serve --bootstrap-expect 3 --join 127.0.0.1:7946")
	}
}

func (c *firstCluster) startByTutorial() {
	page := strings.ReplaceAll(read(c.t, "../../../docs/start/tutorial.md"), "\\\n", "")
	script := c.find(page, `thunderdb (serve .*)"\$@"`, 1)[0]
	for i, call := range c.find(page, `\$ sh node.sh (.*)`, 3)[:3] {
		number, flags, _ := strings.Cut(call, " ")
		n := c.add(8081+i, strings.ReplaceAll(script, "$i", number)+flags)
		n.dir = filepath.Join(c.dir, "n"+number)
	}
}

// startByReadme starts the demo and a fourth node. The demo is one process, which keeps nothing.
func (c *firstCluster) startByReadme() {
	commands := c.find(read(c.t, "../../../README.md"), "```sh\ngo run ./cmd/thunderdb (.*)", 2)
	c.node = c.run(commands[0])
	c.awaitLog("3 nodes are up", "thunderdb "+commands[1]+"\n")
	c.ports = []int{8080, 8081, 8082}
	c.add(8083, commands[1])
}

func (c *firstCluster) restartEachNode() {
	c.awaitOneCluster()
	defer c.startWriting()()

	stops := []func(*node){c.terminate, (*node).kill}
	if c.nodes[0].dir != "" {
		stops = append(stops, c.wipe)
	}
	for _, stop := range stops {
		for _, n := range c.nodes {
			c.awaitWrites()
			stop(n)
			n.start()
			c.awaitOneCluster()
		}
		c.readAll()
	}
}

func (c *firstCluster) terminate(n *node) {
	if err := n.stop(); err != nil {
		c.t.Fatalf("%s: %v", n.args, err)
	}
}

func (c *firstCluster) wipe(n *node) {
	n.kill()
	if err := os.RemoveAll(n.dir); err != nil {
		c.t.Fatal(err)
	}
}

// startWriting runs keepWriting until the result is called.
func (c *firstCluster) startWriting() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var writing sync.WaitGroup
	writing.Go(func() { c.keepWriting(ctx) })
	return func() {
		cancel()
		writing.Wait()
	}
}

// keepWriting writes new keys through each node until ctx is cancelled.
func (c *firstCluster) keepWriting(ctx context.Context) {
	var writers sync.WaitGroup
	for _, port := range c.ports {
		writers.Go(func() {
			for now := range sleep.Ticks(ctx, 500*time.Millisecond) {
				key := fmt.Sprintf("%d-%d", port, now.UnixNano())
				if r := c.send(http.MethodPut, port, "/v1/kv/"+key, key); r.status/100 != 2 {
					continue
				}
				c.mu.Lock()
				c.acknowledged = append(c.acknowledged, key)
				c.mu.Unlock()
			}
		})
	}
	writers.Wait()
}

func (c *firstCluster) keys() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.acknowledged)
}

// awaitWrites waits until another write has been acknowledged.
func (c *firstCluster) awaitWrites() {
	before := len(c.keys())
	await(c.t, time.Minute, func() error {
		if len(c.keys()) == before {
			return fmt.Errorf("no write has succeeded after the first %d", before)
		}
		return nil
	})
}

// readAll reads every acknowledged key through every node.
func (c *firstCluster) readAll() {
	keys := c.keys()
	for _, port := range c.ports {
		out := c.sh(`curl -sS -w '\n' '127.0.0.1:%d/v1/kv/{%s}'`, port, strings.Join(keys, ","))
		values := strings.Split(out, "\n")
		missing := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return slices.Contains(values, key) })
		if len(missing) > 0 {
			c.t.Fatalf("port %d lacks the acknowledged keys %s", port, missing)
		}
	}
}

// awaitOneCluster waits until each node reports a healthy cluster of them all. It fails as soon as one
// reports another cluster than the first.
func (c *firstCluster) awaitOneCluster() {
	awaitEvery(c.t, 2*statusInterval, 3*time.Minute, func() error {
		for _, port := range c.ports {
			out := c.send(http.MethodGet, port, "/v1/cluster", "").body
			var status client.Cluster
			if err := json.Unmarshal([]byte(out), &status); err != nil || status.Name == "" {
				return fmt.Errorf("port %d answers %s", port, out)
			}
			if c.id == "" {
				c.id = status.Name
			}
			if status.Name != c.id {
				c.t.Fatalf("port %d is in the cluster %s, want %s", port, status.Name, c.id)
			}
			if status.State != "ok" || !status.Settled || len(status.Members) != len(c.ports) {
				return fmt.Errorf("port %d answers %s", port, out)
			}
		}
		return nil
	})
}

package demo

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/server"
)

// chaosDemo implements demo --chaos, in which the user injects faults into nodes while clients write to them.
type chaosDemo struct {
	direct *http.Client // It connects to the nodes.
	fleet  *fleet
	load   *chaos.Workload
	out    *desk
}

// The workload of demo --chaos. It is light enough to keep a small machine responsive.
const (
	demoKeys    = 2000 // few enough that each key is read back within seconds
	demoWriters = 8
	demoRate    = 500
)

// RunChaos runs demo --chaos until ctx is done or the user quits. It then verifies all keys, and returns a
// report of any lost writes.
func RunChaos(ctx context.Context, cfg server.Config, nodes int, stdin io.Reader, stdout io.Writer) (*chaos.Verdict, error) {
	dir, err := os.MkdirTemp("", "thunderdb-demo-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	out := &desk{in: stdin, out: stdout}
	cfg.Limits.Memory = min(server.HeapLimit(), debug.SetMemoryLimit(-1)) / int64(nodes+1)
	d := &chaosDemo{out: out, direct: nodehttp.Direct(nil)}
	if d.fleet, err = newFleet(cfg, nodes, dir, out.say); err != nil {
		return nil, err
	}
	defer d.fleet.close()
	var addrs []string
	for _, n := range d.fleet.nodes {
		addrs = append(addrs, n.cfg.Listen.HTTP)
	}
	d.load, err = chaos.New(chaos.Config{
		Addrs: addrs, Prefix: "demo/", Keys: demoKeys, Writers: demoWriters, Rate: demoRate, Seed: rand.Uint64(), Bank: true,
		Client: client.Options{HTTP: d.direct},
	})
	if err != nil {
		return nil, err
	}
	defer d.load.Close()
	hangUp, err := d.serve()
	if err != nil {
		return nil, err
	}
	defer hangUp()
	out.say("Starting %d nodes as separate processes.", nodes)
	if err := d.fleet.start(ctx); err != nil {
		return nil, err
	}
	out.say(chaosGreeting, d.fleet.page, describeFaults(d.fleet.acts()))
	began := time.Now()
	failed := d.play(ctx)
	took := time.Since(began)
	for _, name := range d.fleet.away() {
		failed = errors.Join(failed, d.fleet.act("heal", name))
	}
	out.say("Reading all keys.")
	return chaos.Judge(ctx, d.load, took, failed), nil
}

const chaosGreeting = `
Clients are writing keys and making bank transfers.
Inject faults and watch for lost writes or a change in the bank's total.
In a browser: http://%s
Or type here:

%s
  heal        undo the other faults, or those of one node: heal n2
  quit        verify all keys and report lost writes (also Ctrl-C)
`

// describeFaults returns the greeting's lines for the given faults.
func describeFaults(faults []string) string {
	usage := map[string]string{
		"kill":   "  kill n2     kill the node's process",
		"pause":  "  pause n1    suspend its process",
		"cut":    "  cut n3      partition it from the other nodes",
		"damage": "  damage n1   corrupt a file of its store, which it then repairs",
	}
	var lines []string
	for _, fault := range faults {
		lines = append(lines, usage[fault])
	}
	return strings.Join(lines, "\n")
}

// play runs the workload and executes the user's commands until the user quits or ctx is done.
func (d *chaosDemo) play(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return d.load.Run(ctx) })
	defer d.out.open()()
	lines := d.out.lines()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case line, more := <-lines:
			if !more || !d.execute(line) {
				stop()
			}
		case <-tick.C:
			d.out.prompt(chaos.Score(d.load.Counts()) + " > ")
		case <-ctx.Done():
		}
	}
	return group.Wait()
}

// execute runs one line of user input. It returns false if the user wants to quit.
func (d *chaosDemo) execute(line string) bool {
	words := strings.Fields(line)
	if len(words) == 0 {
		return true
	}
	act := words[0]
	names := words[1:]
	switch {
	case act == "quit" || act == "exit":
		return false
	case act == "heal" && len(names) == 0:
		names = d.fleet.away()
	case len(names) == 0:
		d.out.say("Type %s or heal followed by a node, as in kill n2, or quit.", strings.Join(d.fleet.acts(), ", "))
	}
	for _, name := range names {
		if err := d.act(act, name); err != nil {
			d.out.say("%v", err)
		}
	}
	return true
}

// act injects a fault into a node or heals it. It warns the user if a fault leaves too few nodes for a quorum.
func (d *chaosDemo) act(act, name string) error {
	if err := d.fleet.act(act, name); err != nil || act == "heal" {
		return err
	}
	d.load.Mark()
	if notice := d.fleet.notice(); notice != "" {
		d.out.say("%s", notice)
	}
	return nil
}

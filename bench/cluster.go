package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/procfs"
	etcdv3 "go.etcd.io/etcd/client/v3"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// cluster is the running processes of a system. Each has its own loopback address.
type cluster struct {
	*system
	launch.Subnet
	dir       string
	processes []*exec.Cmd
	groups    []interface{ Remove() error } // the cgroups of the processes
	memory    []launch.MemoryGroup          // by process, if the memory is limited
	ring      *thunder.Ring                 // cached by atOwner
	etcd      map[int][]*etcdv3.Client      // by node; see dialEtcd
	proxies   []net.Listener                // by node, if the links have a delay
	held      map[fileVersion]mapping       // the files that are held in the page cache
}

// run starts a cluster, calls use once all nodes serve, and then removes the cluster.
func (s *system) run(ctx context.Context, use func(*cluster) error) error {
	return runAll(ctx, []*system{s}, func(clusters []*cluster) error {
		if err := use(clusters[0]); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		return nil
	})
}

// runAll is run for several systems at once. They start together, because a start is mostly waiting.
func runAll(ctx context.Context, systems []*system, use func([]*cluster) error) error {
	var clusters []*cluster
	for _, s := range systems {
		dir, err := os.MkdirTemp("", "bench")
		if err != nil {
			return err
		}
		c := &cluster{system: s, Subnet: launch.NewSubnet(), dir: dir, etcd: map[int][]*etcdv3.Client{}}
		defer c.close()
		clusters = append(clusters, c)
	}
	if err := parallel(len(clusters), func(i int) error {
		c := clusters[i]
		if err := c.start(ctx); err != nil {
			output, _ := os.ReadFile(c.path("log", 0)) // there may be none
			return fmt.Errorf("start %s: %w\n%s", c.name, err, output)
		}
		return nil
	}); err != nil {
		return err
	}
	return use(clusters)
}

func (c *cluster) start(ctx context.Context) error {
	for range c.nodes {
		if err := c.addNode(); err != nil {
			return err
		}
	}
	if c.form != nil {
		if err := await(ctx, func() error { return c.form(ctx, c) }); err != nil {
			return err
		}
		time.Sleep(4 * time.Second) // most systems have work left after a membership change
	}
	if c.staysEmpty {
		return nil
	}
	return await(ctx, func() error {
		return c.eachClient(c.nodes, c.nodes, func(_ int, to client) error { return to.put(ctx, to.choose(keys(100))[:1]) })
	})
}

func (c *cluster) addNode() error {
	if c.roundTrip > 0 {
		if err := c.startProxy(len(c.processes)); err != nil {
			return err
		}
	}
	cmd, err := c.startProcess(len(c.processes))
	if err != nil {
		return err
	}
	c.processes = append(c.processes, cmd)
	return nil
}

// startProcess starts process i. A restarted process returns to its cgroup, which still holds its page cache.
func (c *cluster) startProcess(i int) (*exec.Cmd, error) {
	args, err := c.args(c, i)
	if err != nil {
		return nil, err
	}
	args = slices.Concat(c.prefix, []string{c.program}, args)
	if c.memoryLimit > 0 {
		if i == len(c.memory) {
			group, err := launch.NewMemoryGroup(c.memoryLimit)
			if err != nil {
				return nil, fmt.Errorf("limit the memory, which needs root: %w", err)
			}
			c.memory = append(c.memory, group)
			c.groups = append(c.groups, group)
		}
		args = append(c.memory[i].Prefix(), args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	return cmd, launch.Start(cmd, c.path("log", i))
}

func (c *cluster) close() {
	c.kill()
	c.releaseFiles()
	_ = os.RemoveAll(c.dir)
}

// kill stops all processes, and keeps their files.
func (c *cluster) kill() {
	for _, clients := range c.etcd {
		closeAll(clients)
	}
	launch.Kill(c.processes...)
	closeAll(c.proxies)
	for _, group := range c.groups {
		_ = group.Remove()
	}
}

func (c *cluster) addr(node, port int) string { return fmt.Sprintf("%s:%d", c.Host(node), port) }

func (c *cluster) path(name string, node int) string {
	return filepath.Join(c.dir, fmt.Sprint(name, node))
}

// usage returns the CPU seconds that all nodes have used, and the resident bytes of the largest.
func (c *cluster) usage() (cpu float64, resident int, err error) {
	for _, cmd := range c.processes {
		p, err := procfs.NewProc(cmd.Process.Pid)
		if err != nil {
			return 0, 0, err
		}
		stat, err := p.Stat()
		if err != nil {
			return 0, 0, err
		}
		cpu += stat.CPUTime()
		resident = max(resident, stat.ResidentMemory())
	}
	return cpu, resident, nil
}

// cpuByNode returns the CPU seconds that each node has used.
func (c *cluster) cpuByNode() (samples, error) {
	seconds := make(samples, c.nodes)
	for node := range seconds {
		used, err := cpuTime(c.processes[node].Process.Pid)
		if err != nil {
			return nil, fmt.Errorf("read the CPU time of node %d: %w", node, err)
		}
		seconds[node] = used.Seconds()
	}
	return seconds, nil
}

// pageFaults returns the minor page faults of all nodes so far.
func (c *cluster) pageFaults() (total int64, err error) {
	for node := range c.nodes {
		faults, err := minorFaults(c.processes[node].Process.Pid)
		if err != nil {
			return 0, fmt.Errorf("read the page faults of node %d: %w", node, err)
		}
		total += faults
	}
	return total, nil
}

// cpuDuring returns the CPU seconds that all nodes use while do runs.
func (c *cluster) cpuDuring(do func() error) (float64, error) {
	before, _, err := c.usage()
	if err == nil {
		err = do()
	}
	if err != nil {
		return 0, err
	}
	after, _, err := c.usage()
	return after - before, err
}

// awaitIdle waits until the nodes use under a tenth of a core per three of them, so that compactions and
// checkpoints do not slow the next measurement.
func (c *cluster) awaitIdle(ctx context.Context) error {
	const (
		step  = 100 * time.Millisecond
		steps = 7 // This sliding window is longer than the period of write-backs.
	)
	allowed := steps * step.Seconds() * float64(max(3, len(c.processes))) / 30
	var readings samples
	return launch.Await(ctx, step, 3*time.Minute, func() error {
		cpu, _, err := c.usage()
		if err != nil {
			return err
		}
		readings = append(readings, cpu)
		if first := len(readings) - 1 - steps; first < 0 || cpu-readings[first] > allowed {
			return fmt.Errorf("%s is still busy", c.name)
		}
		return nil
	})
}

// await calls check until it succeeds, for at most a minute.
func await(ctx context.Context, check func() error) error {
	return launch.Await(ctx, 100*time.Millisecond, time.Minute, check)
}

// awaitStatus polls a ThunderDB node until its status is as wanted. A failed request ends the wait.
func awaitStatus(ctx context.Context, addr string, interval time.Duration, wanted func(*thunder.Cluster) bool) error {
	db, err := thunder.New(addr)
	if err != nil {
		return err
	}
	defer db.Close()
	timedOut := launch.Await(ctx, interval, 10*time.Minute, func() error {
		var status *thunder.Cluster
		if status, err = db.Cluster(ctx); err != nil || wanted(status) {
			return nil
		}
		return fmt.Errorf("%s still reports %s: %v", addr, status.State, status.Problems)
	})
	return cmp.Or(timedOut, err)
}

// command runs a program. Its error includes the output.
func command(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}

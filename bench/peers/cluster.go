package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/prometheus/procfs"
	etcdv3 "go.etcd.io/etcd/client/v3"

	thunder "github.com/thunderdb/thunderdb/client"
)

// cluster is the running processes of a system. Each has a loopback address of its own.
type cluster struct {
	*system
	dir       string
	network   string // the first three parts of the addresses
	processes []*exec.Cmd
	ring      *thunder.Ring            // once dialOwner has asked for it
	etcd      map[int][]*etcdv3.Client // by node; see dialEtcd
}

// open starts a system, and returns when each of its nodes takes writes. Its caller closes it.
func (s *system) open(ctx context.Context) (*cluster, error) {
	dir, err := os.MkdirTemp("", "peers")
	if err != nil {
		return nil, err
	}
	c := &cluster{system: s, dir: dir, network: fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(256))}
	if err := c.found(ctx); err != nil {
		said, _ := os.ReadFile(c.path("log", 0)) // it may not have begun
		c.close()
		return nil, fmt.Errorf("start: %w\n%s", err, said)
	}
	return c, nil
}

func (c *cluster) found(ctx context.Context) error {
	for range c.nodes {
		if err := c.add(); err != nil {
			return err
		}
		time.Sleep(300 * time.Millisecond) // Olric ends if its seed is not its oldest node
	}
	if c.form != nil {
		if err := await(ctx, func() error { return c.form(ctx, c) }); err != nil {
			return err
		}
		time.Sleep(4 * time.Second) // in which the nodes of most systems are still busy with each other
	}
	return await(ctx, func() error {
		return c.withClients(ctx, c.nodes, c.nodes, func(_ int, to client) error {
			return to.put(ctx, to.choose(keys(100))[:1])
		})
	})
}

// add starts one more node.
func (c *cluster) add() error {
	i := len(c.processes)
	args, err := c.args(c, i)
	if err != nil {
		return err
	}
	log, err := os.Create(c.path("log", i))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(c.program, args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	c.processes = append(c.processes, cmd)
	return nil
}

func (c *cluster) close() {
	for _, clients := range c.etcd {
		for _, to := range clients {
			_ = to.Close()
		}
	}
	for _, cmd := range c.processes {
		_ = cmd.Process.Kill() // it may be dead already
		_ = cmd.Wait()
	}
	_ = os.RemoveAll(c.dir)
}

func (c *cluster) host(node int) string       { return fmt.Sprintf("%s.%d", c.network, node+1) }
func (c *cluster) addr(node, port int) string { return fmt.Sprintf("%s:%d", c.host(node), port) }

func (c *cluster) path(name string, node int) string {
	return filepath.Join(c.dir, fmt.Sprint(name, node))
}

// usage returns the processor time that all nodes have taken, and their resident bytes.
func (c *cluster) usage() (cpu time.Duration, resident int, err error) {
	for _, cmd := range c.processes {
		p, err := procfs.NewProc(cmd.Process.Pid)
		if err != nil {
			return 0, 0, err
		}
		stat, err := p.Stat()
		if err != nil {
			return 0, 0, err
		}
		cpu += time.Duration(stat.CPUTime() * float64(time.Second))
		resident += stat.ResidentMemory()
	}
	return cpu, resident, nil
}

// await tries something until it succeeds, for a minute at most.
func await(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		if err := try(); err == nil || pause(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// command runs a program, and has what it printed in its error.
func command(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}

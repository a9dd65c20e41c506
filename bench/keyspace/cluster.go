package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/prometheus/procfs"

	"github.com/thunderdb/thunderdb/client"
)

const nodes = 3

// cluster is three disk nodes on loopback, with clients of the first.
type cluster struct {
	processes []*exec.Cmd
	http      *client.Client
	redis     redis.Conn
	keys      int
}

func (c *cluster) start(ctx context.Context, program, dir string, port int) (err error) {
	addr := func(node, listener int) string { return fmt.Sprint("127.0.0.1:", port+4*node+listener) }
	for i := range nodes {
		name := fmt.Sprint("n", i)
		cmd := exec.CommandContext(ctx, program, "serve", "--name", name, "--store", "disk:"+filepath.Join(dir, name),
			"--http", addr(i, 0), "--redis", addr(i, 1), "--peer", addr(i, 2), "--gossip", addr(i, 3), "--log-level", "warn")
		if cmd.Stderr = os.Stderr; i > 0 {
			cmd.Args = append(cmd.Args, "--join", addr(0, 3))
		}
		if err := cmd.Start(); err != nil {
			return err
		}
		c.processes = append(c.processes, cmd)
	}
	if c.http, err = client.New(addr(0, 0)); err != nil {
		return err
	}
	if err := c.settle(ctx); err != nil {
		return err
	}
	c.redis, err = redis.DialContext(ctx, "tcp", addr(0, 1))
	return err
}

func (c *cluster) stop() {
	for _, p := range c.processes {
		_ = p.Process.Kill() // it may have exited
		_ = p.Wait()
	}
}

// settle waits until every node holds all keys.
func (c *cluster) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
		status, err := c.http.Cluster(ctx)
		if err == nil && status.Settled && len(status.Members) == nodes &&
			!slices.ContainsFunc(status.Members, func(m client.Member) bool { return m.Keys != int64(c.keys) }) {
			return nil
		}
	}
	return fmt.Errorf("wait for %d keys on every node: %w", c.keys, ctx.Err())
}

// cpu returns the CPU seconds that the nodes have used.
func (c *cluster) cpu() (seconds float64, err error) {
	for _, p := range c.processes {
		proc, err := procfs.NewProc(p.Process.Pid)
		if err != nil {
			return 0, err
		}
		stat, err := proc.Stat()
		if err != nil {
			return 0, err
		}
		seconds += stat.CPUTime()
	}
	return seconds, nil
}

func key(i int) string { return fmt.Sprintf("user:%011d", i) }

// load adds records of 72 bytes.
func (c *cluster) load(ctx context.Context, count int) error {
	var text bytes.Buffer
	for range count {
		fmt.Fprintf(&text, "%s %040d%016x\n", key(c.keys), c.keys, rand.Uint64())
		c.keys++
	}
	totals, err := c.http.Import(ctx, client.Text, &text, nil)
	if err == nil && totals.Failed > 0 {
		err = fmt.Errorf("%d records were not stored", totals.Failed)
	}
	return err
}

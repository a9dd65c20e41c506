//go:build linux

package main

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/client"
)

const (
	// filesPerPeer is how many sockets a node has for each other node here, with room to spare.
	filesPerPeer = 8
	// keys is how many small keys a cluster holds.
	keys = 1000
)

// cluster is nodes in one process, or in as few as the limit of open files allows.
type cluster struct {
	hosts []*process
	nodes []Node
}

// start makes a cluster of a size, with room for one node more, and writes its keys. The caller
// calls kill, also after an error.
func (c *cluster) start(ctx context.Context, size int) error {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return fmt.Errorf("limit of open files: %w", err)
	}
	for range 1 + uint64(size*(size+1)*filesPerPeer)/files.Cur {
		host, err := startProcess()
		if err != nil {
			return fmt.Errorf("start a process: %w", err)
		}
		c.hosts = append(c.hosts, host)
	}
	for _, count := range []int{1, size - 1} { // the founder comes first
		if err := c.add(count); err != nil {
			return err
		}
	}
	if err := c.awaitOK(ctx); err != nil {
		return err
	}
	return c.fill(ctx)
}

func (c *cluster) kill() {
	for _, host := range c.hosts {
		host.kill()
	}
}

// add starts more nodes at once, and returns when they are ready.
func (c *cluster) add(count int) error {
	var seeds []string
	had := len(c.nodes)
	if had > 0 {
		seeds = []string{c.nodes[0].Gossip}
	}
	c.nodes = append(c.nodes, make([]Node, count)...)
	var starting errgroup.Group
	for i := had; i < len(c.nodes); i++ {
		starting.Go(func() error {
			o := Order{Name: fmt.Sprintf("n%03d", i+1), Seeds: seeds}
			if err := c.hostOf(i).Call("Host.Start", o, &c.nodes[i]); err != nil {
				return fmt.Errorf("start %s: %w", o.Name, err)
			}
			return nil
		})
	}
	return starting.Wait()
}

func (c *cluster) hostOf(node int) *process { return c.hosts[node%len(c.hosts)] }

func (c *cluster) fill(ctx context.Context) error {
	db, err := client.New(c.nodes[0].HTTP)
	if err != nil {
		return err
	}
	defer db.Close()
	for i := range keys {
		if _, err := db.Put(ctx, fmt.Sprint("key", i), []byte(strings.Repeat("v", 36))); err != nil {
			return fmt.Errorf("write the keys: %w", err)
		}
	}
	return nil
}

// awaitOK waits until the first node says that all are members, and all is well with them.
func (c *cluster) awaitOK(ctx context.Context) error {
	return c.nodes[0].await(ctx, func(s *client.Cluster) bool {
		return s.State == client.StateOK && s.Settled && len(s.Members) == len(c.nodes)
	})
}

// await asks a node for /v1/cluster until the answer is as wanted.
func (n Node) await(ctx context.Context, wanted func(*client.Cluster) bool) error {
	db, err := client.New(n.HTTP)
	if err != nil {
		return err
	}
	defer db.Close()
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		switch s, err := db.Cluster(ctx); {
		case err != nil:
			return fmt.Errorf("ask %s: %w", n.Name, err)
		case wanted(s):
			return nil
		case time.Since(began) > patience:
			return fmt.Errorf("%s still says after %v: %s %v", n.Name, patience, s.State, s.Problems)
		}
	}
}

// cost is what all nodes together use.
type cost struct {
	processor time.Duration
	bytes     uint64
}

// used returns what was used so far.
func (c *cluster) used() (sum cost, err error) {
	for _, host := range c.hosts {
		var used time.Duration
		if err := host.Call("Host.Processor", struct{}{}, &used); err != nil {
			return sum, fmt.Errorf("read the processor time: %w", err)
		}
		sum.processor += used
	}
	sum.bytes, err = traffic()
	return sum, err
}

// costOf returns what is used while do runs.
func (c *cluster) costOf(do func() error) (cost, error) {
	before, err := c.used()
	if err != nil {
		return cost{}, err
	}
	if err := do(); err != nil {
		return cost{}, err
	}
	after, err := c.used()
	return cost{processor: after.processor - before.processor, bytes: after.bytes - before.bytes}, err
}

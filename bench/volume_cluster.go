package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/thunderdb/thunderdb/bench/internal/slowdisk"
	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// volumeCluster is a cluster of one build, with a simulated volume for each node.
type volumeCluster struct {
	metered
	documents *documents
	unused    *unusedKeys
	volumes   []*slowdisk.Volume // by node; nil if not mounted
}

// newCluster starts nothing.
func (b *volumeBench) newCluster(program, dir string) *volumeCluster {
	s := onDisk(program).variant(", "+buildName(program), b.documents.dialHTTP)
	s.memoryLimit = smallNode
	return &volumeCluster{
		metered:   metered{cluster: &cluster{system: s, Subnet: launch.NewSubnet(), dir: dir}},
		documents: b.documents,
		unused:    newUnusedKeys(b.documents.keys),
		volumes:   make([]*slowdisk.Volume, s.nodes),
	}
}

// withClusters gives each build a copy of the loaded stores, calls use, and then removes the clusters.
func (b *volumeBench) withClusters(ctx context.Context, use func([]*volumeCluster) error) (err error) {
	dir, err := os.MkdirTemp("", "bench")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	builds := append([]string{b.program}, b.before...)
	stores := filepath.Join(cmp.Or(b.data, dir), fmt.Sprint("documents-", len(b.documents.keys)))
	// An earlier release might not open the stores of this build.
	if err := b.loadOnce(ctx, builds[len(builds)-1], stores); err != nil {
		return fmt.Errorf("load the documents: %w", err)
	}
	var all []*volumeCluster
	for i, program := range builds {
		c := b.newCluster(program, filepath.Join(dir, strconv.Itoa(i)))
		defer func() { err = errors.Join(err, c.remove()) }()
		all = append(all, c)
	}
	if err := parallel(len(all), func(i int) error { return all[i].startFrom(ctx, stores, b.limits) }); err != nil {
		return err
	}
	return use(all)
}

// loadOnce creates the directory stores on the real disk, unless an earlier run has completed it.
func (b *volumeBench) loadOnce(ctx context.Context, program, stores string) error {
	if _, err := os.Stat(stores); err == nil {
		return nil
	}
	log.Printf("loading %s", stores)
	c := b.newCluster(program, stores+".partial")
	defer c.close()
	if err := errors.Join(os.RemoveAll(c.dir), os.MkdirAll(c.dir, 0o755)); err != nil {
		return err
	}
	if err := c.startNodes(ctx); err != nil {
		return err
	}
	if err := b.documents.load(ctx, c.cluster); err != nil {
		return err
	}
	if err := c.awaitRepaired(ctx); err != nil {
		return err
	}
	for _, node := range c.running() {
		if err := c.stop(ctx, node, syscall.SIGTERM); err != nil {
			return err
		}
	}
	return os.Rename(c.dir, stores)
}

// startFrom starts the nodes on copies of stores, warms them up, and then slows their volumes down.
func (c *volumeCluster) startFrom(ctx context.Context, stores string, limits slowdisk.Limits) error {
	if err := os.Mkdir(c.dir, 0o755); err != nil {
		return err
	}
	if err := parallel(c.nodes, func(node int) (err error) {
		dir := c.path("data", node)
		c.volumes[node], err = slowdisk.Mount(ctx, volumeServer(), dir, filepath.Join(stores, filepath.Base(dir)))
		return err
	}); err != nil {
		return fmt.Errorf("create a volume: %w", err)
	}
	if err := c.startNodes(ctx); err != nil {
		return err
	}
	if err := c.warmUp(ctx); err != nil {
		return fmt.Errorf("warm up %s: %w", c.name, err)
	}
	for _, v := range c.volumes {
		if err := v.Limit(limits); err != nil {
			return err
		}
	}
	return nil
}

func (c *volumeCluster) startNodes(ctx context.Context) error {
	for range c.nodes {
		if err := c.addNode(); err != nil {
			return err
		}
	}
	if err := c.awaitReady(ctx); err != nil {
		output, _ := os.ReadFile(c.path("log", 0)) // There may be none.
		return fmt.Errorf("start %s: %w\n%s", c.name, err, output)
	}
	return c.awaitRepaired(ctx)
}

// awaitRepaired waits until all nodes are members, and no rebalance, repair or hint is pending.
func (c *volumeCluster) awaitRepaired(ctx context.Context) error {
	if err := c.form(ctx, c.cluster); err != nil {
		return err
	}
	return command(ctx, c.program, "status", "--wait", "--timeout", "10m", "--addr", c.addr(0, httpPort))
}

// warmUp reads a hundredth of the documents, so that the nodes load the indexes and filters of their tables.
func (c *volumeCluster) warmUp(ctx context.Context) error {
	err := c.eachClient(commandClients, c.nodes, func(_ int, to client) error {
		for range len(c.documents.keys) / 100 / commandClients {
			if err := cmp.Or(c.get(ctx, to), ctx.Err()); err != nil {
				return err
			}
		}
		return c.listFolder(ctx, to)
	})
	if err != nil {
		return err
	}
	return c.awaitCompactions(ctx)
}

// checkStatus prints the status. It returns an error unless that is OK, and calls no node slow.
func (c *volumeCluster) checkStatus(ctx context.Context) error {
	log.Printf("the status of %s:", c.name)
	if err := c.cli(ctx, "status"); err != nil {
		return fmt.Errorf("%s is not OK: %w", c.name, err)
	}
	return c.withClient(0, func(db *thunder.Client) error {
		status, err := db.Cluster(ctx)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(status.Problems, func(p thunder.Fault) bool { return p.Warning == "slow" }) {
			return fmt.Errorf("%s calls a node slow", c.name)
		}
		return nil
	})
}

// remove stops the nodes first, because they keep their volumes busy.
func (c *volumeCluster) remove() (err error) {
	c.kill()
	for _, v := range c.volumes {
		if v != nil {
			err = errors.Join(err, v.Close())
		}
	}
	return err
}

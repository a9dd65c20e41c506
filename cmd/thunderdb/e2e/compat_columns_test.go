package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// compatColumn is a condition under which rows run. Its zero value is three healthy memory nodes with three replicas.
type compatColumn struct {
	name string

	// These describe the cluster. The victims are ranks among its nodes, with the replicas of journal 0 first.
	nodes, replicas int
	flags           []string
	store           func(testing.TB) []string
	heap            string
	victims         []int
	distant         bool // Such a column has only the rows with pipelineRow.

	// The functions in prepare establish the condition and verify it. The events happen at each row's "then".
	prepare, events compatActions
	during          string // It is "export" or "backup".
	writers         bool

	// The column has the rows with a trait of only, if that is set, and with none of except. It also has its own.
	only, except rowTraits
	own          []*compatRow
	inCI         rowTraits // TestSameAsRelease runs the rows with one of these traits.

	baseline    bool // Every row must succeed in the release.
	deletesKeys bool // Each row frees its space for the next one.
	concurrency int  // This many rows run at once. It saves time if they wait for timeouts.
}

type compatActions []func(*compatCluster)

func compatColumns() []*compatColumn {
	near := slices.Concat(healthyColumns(), outageColumns(), crashColumns(), scarcityColumns(), busyColumns())
	return slices.Concat(near, distantColumns(near))
}

func healthyColumns() []*compatColumn {
	columns := []*compatColumn{
		{name: "healthy", baseline: true, own: commandLineRows(), inCI: smallRow},
		{name: "one replica", replicas: 1},
	}
	for _, b := range backings() {
		column := &compatColumn{name: "one " + b.name + " node", nodes: 1, store: b.flags, prepare: compatActions{hasStore(b.name)}}
		if !b.lists {
			column.except = listingRow
		}
		columns = append(columns, column)
	}
	return append(columns, &compatColumn{name: "disk", store: diskStore, prepare: compatActions{hasStore("disk")}})
}

func outageColumns() []*compatColumn {
	columns := []*compatColumn{
		{name: "first down", victims: []int{0}},
		{name: "second down", victims: []int{1}},
		{name: "third down", victims: []int{2}},
		{name: "one replica first down", replicas: 1, victims: []int{0}, inCI: coreRow},
		{name: "one replica second down", replicas: 1, victims: []int{1}},
		{name: "one replica third down", replicas: 1, victims: []int{2}},
		{name: "two of six down with the journal", nodes: 6, victims: []int{0, 1}},
		{name: "two of six down", nodes: 6, victims: []int{3, 4}},
	}
	for _, column := range columns {
		column.prepare = compatActions{killVictims}
		column.except = allNodesRow
		if column.replicas == 1 || len(column.victims) > 1 {
			column.except |= anyKeyRow
			column.concurrency = 16
		} else {
			column.own = []*compatRow{newRow("CLI status", smallRow, `cli status => ^exit 4 ~ DEGRADED`)}
		}
	}
	return columns
}

func crashColumns() []*compatColumn {
	columns := []*compatColumn{
		{name: "crash", victims: []int{0}, events: compatActions{killVictims, restartNodes}},
		{name: "crash of all disk nodes", store: diskStore, events: compatActions{crashAll}},
		{name: "crash with one replica", replicas: 1, victims: []int{0}, events: compatActions{killVictims}, inCI: coreRow},
		{name: "crash of another with one replica", replicas: 1, victims: []int{1}, events: compatActions{killVictims}},
		{name: "crash and recover with one replica", replicas: 1, victims: []int{0}, events: compatActions{loseStores}},
	}
	for _, column := range columns {
		column.only = crashRow
		column.concurrency = 16 // Every row's last write is then recent.
		if column.replicas == 1 {
			column.except = anyKeyRow
		}
	}
	return columns
}

func scarcityColumns() []*compatColumn {
	small := []string{"--max-memory", "32MiB"}
	evicting := []string{"--max-memory", "32MiB", "--eviction", "allkeys-lru"}
	return []*compatColumn{
		{name: "eviction", flags: evicting, prepare: compatActions{fillCache}},
		{name: "nearly full", flags: small, prepare: compatActions{fillNearly}, deletesKeys: true, own: nearlyFullRows(), except: largeRow},
		{name: "full", flags: small, events: compatActions{fillStores}, only: fullRow},
		{
			name: "little memory", nodes: 1, heap: "230MiB", flags: []string{"--max-memory", "128MiB"},
			prepare: compatActions{hasLittleMemory}, deletesKeys: true, own: littleMemoryRows(),
		},
	}
}

func busyColumns() []*compatColumn {
	return []*compatColumn{
		{name: "slow node", victims: []int{0}, prepare: compatActions{slowDownVictim}, concurrency: 8},
		{name: "writers", writers: true},
		{name: "export", prepare: compatActions{storeBallast}, during: "export", except: flushRow},
		{name: "backup", prepare: compatActions{storeBallast}, during: "backup", except: flushRow},
	}
}

func (c *compatColumn) rows() []*compatRow {
	shared := rowsWhere(compatRows(), func(r *compatRow) bool { return (c.only == 0 || r.is(c.only)) && !r.is(c.except) })
	if c.distant {
		shared = rowsWhere(shared, func(r *compatRow) bool { return r.is(pipelineRow) })
	}
	return slices.Concat(c.own, shared)
}

// timed reports whether a single row can be timed again without a new cluster.
func (c *compatColumn) timed() bool { return c.events == nil }

func diskStore(t testing.TB) []string { return onDisk(t.TempDir()) }

func hasStore(kind string) func(*compatCluster) {
	return func(c *compatCluster) { c.require(`http GET /v1/cluster => "store": ?"` + kind + `"`) }
}

// hasLittleMemory verifies that the node has lowered its limits.
func hasLittleMemory(c *compatCluster) { c.require(`INFO => max_value_bytes:1048576\b`) }

// killVictims returns once all other nodes know that the victims are down.
func killVictims(c *compatCluster) {
	for _, n := range c.victims {
		n.kill()
	}
	awaitEvery(c.t, statusInterval, compatPatience, func() error {
		for _, n := range c.others {
			status, err := n.status()
			if err != nil {
				return err
			}
			for _, victim := range c.victims {
				if m := status.Member(victim.name); m == nil || m.Status != "down" {
					return fmt.Errorf("%s sees %s as %+v", n.name, victim.name, m)
				}
			}
		}
		return nil
	})
}

func startVictims(c *compatCluster) {
	for _, n := range c.victims {
		n.args = append(n.args, "--join", c.others[0].ip+":7946")
		n.start()
	}
}

func restartNodes(c *compatCluster) {
	startVictims(c)
	awaitMembers(c.t, c.nodes, len(c.nodes))
}

func crashAll(c *compatCluster) {
	for _, n := range c.nodes {
		n.kill()
	}
	for _, n := range c.nodes {
		n.start()
	}
	awaitMembers(c.t, c.nodes, len(c.nodes))
}

// loseStores restarts the victims empty, and has the cluster continue without their keys.
func loseStores(c *compatCluster) {
	killVictims(c)
	startVictims(c)
	c.require("cli recover ; cli status --wait --timeout 10s")
	awaitMembers(c.t, c.nodes, len(c.nodes))
}

func fillCache(c *compatCluster) {
	c.require(`<100;SET $k# @100000> ; http GET /v1/cluster => "evicted": ?[1-9]`)
}

// fillStores writes until a value of 1,000 bytes no longer fits.
func fillStores(c *compatCluster) {
	for _, size := range []int{100_000, 1000} {
		await(c.t, compatPatience, func() error {
			err := c.try(fmt.Sprintf("<400;SET $k# @%d>", size))
			if err != nil && strings.Contains(err.Error(), "OOM") {
				return nil
			}
			return fmt.Errorf("the stores are not full: %w", err)
		})
	}
}

// fillNearly leaves about 4 MB free.
func fillNearly(c *compatCluster) {
	c.require("<40;SET spare# @100000>")
	fillStores(c)
	c.require("<40;DEL spare#>")
}

// slowDownVictim lets the victim run for 100 ms in every 300.
func slowDownVictim(c *compatCluster) {
	victim := c.victims[0]
	ctx, cancel := context.WithCancel(c.t.Context())
	var throttling sync.WaitGroup
	throttling.Go(func() {
		for sleep.For(ctx, 100*time.Millisecond) {
			victim.signal(sigStop)
			sleep.For(ctx, 200*time.Millisecond)
			victim.signal(sigCont)
		}
	})
	c.endFault = func() {
		cancel()
		throttling.Wait()
	}
	c.require("http GET /v1/cluster => " + victim.name + " is slow")
}

package server

import (
	"cmp"
	"fmt"
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/dustin/go-humanize"
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/base/process"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

const (
	mib = 1 << 20
	gib = 1 << 30
	// maxInFlight caps the number of concurrent requests, regardless of the available memory.
	maxInFlight = 4096
)

// memoryPlan divides a node's memory among its components. Sizes are in bytes. Heap covers all of them, even
// what the disk store allocates in C in a build with cgo; see package cmemory. The zero value sets no limits.
type memoryPlan struct {
	Limit       int64 // total memory, by default that of the container or machine
	Heap        int64 // the Go runtime's limit (GOMEMLIMIT)
	Store       int64 // the memory store's capacity, or the disk store's cache
	MemTable    int64 // the size of each of the disk store's memtables
	Requests    int64 // the budget for client requests
	Work        int64 // the budget for scripts, transactions and their replies; see workMemory
	Peers       int64 // the budget for requests from other nodes
	Connections int   // the maximum number of client connections
	OpenTables  int   // the maximum number of SSTables that the disk store keeps open
}

// planMemory divides limit bytes among the node's components. heap is GOMEMLIMIT if that is set, and otherwise 0.
//
// The store is sized first. Client and peer requests together get only half of the remainder, because the garbage
// collector needs headroom.
func planMemory(limit, heap int64, store *Store) (memoryPlan, error) {
	const (
		fixed = 40 * mib // overhead of the runtime, the ring, gossip and idle connections
		least = 8 * mib  // the minimum budget for requests
	)
	p := memoryPlan{Limit: limit, Heap: heapOf(limit)}
	if heap > 0 {
		p.Heap = min(heap, limit)
	}
	taken := int64(0)
	switch store.kind() {
	case storeMemory:
		most := max(16*mib, p.Heap-max(80*mib, p.Heap/8))
		p.Store = store.MaxMemory
		if p.Store == 0 {
			p.Store = min(limit/2, most)
		}
		if p.Store > most {
			return p, fmt.Errorf("with %s of memory in this container or machine, the store can use at most %s",
				humanize.IBytes(uint64(limit)), humanize.IBytes(uint64(most)))
		}
		taken = p.Store
	case storeDisk:
		p.MemTable = min(32*mib, limit/64)
		tables := 6 * p.MemTable                      // the active memtable, and those queued or being flushed
		usual := min(limit/8, max(192*mib, p.Heap/6)) // less than an eighth only under a low GOMEMLIMIT
		p.Store = cmp.Or(store.DiskCache, usual)
		if most := max(usual, p.Heap-tables-max(80*mib, p.Heap/4)); p.Store > most {
			return p, fmt.Errorf("with %s of memory in this container or machine, the cache can use at most %s",
				humanize.IBytes(uint64(limit)), humanize.IBytes(uint64(most)))
		}
		taken = p.Store + tables
	}
	p.Requests = min(gib, max(least, (p.Heap-taken-fixed)/4))
	p.Peers = p.Requests
	p.Work = max(2*least, (p.Heap-taken-fixed)/10*7)
	p.Connections = int(min(1<<16, max(256, limit/(512<<10))))
	return p, nil
}

// plan computes the node's memory plan from its configuration and the system's limits.
func (c *Config) plan() (memoryPlan, error) {
	limit := c.Limits.Memory
	heap := c.Limits.Memory
	if limit == 0 {
		limit = systemMemory()
		if set := debug.SetMemoryLimit(-1); set < math.MaxInt64 {
			heap = set
		}
	}
	if limit == 0 {
		return memoryPlan{Store: c.Store.DiskCache}, nil // The system's memory size is unknown.
	}
	p, err := planMemory(limit, heap, &c.Store)
	if err != nil {
		field := "Store.MaxMemory"
		if c.Store.kind() == storeDisk {
			field = "Store.DiskCache"
		}
		return p, fmt.Errorf("%s %s: %w", c.setting(field), humanize.IBytes(uint64(p.Store)), err)
	}
	// Clients get at most half of the file descriptors, and the store a quarter. The rest are for peer
	// connections, so none of the three can starve the others.
	p.Connections = min(p.Connections, process.FileLimit()/2)
	p.OpenTables = min(4000, process.FileLimit()/4)
	return p, p.check(c.Limits.Value, c.setting)
}

// systemMemory returns the machine's memory in bytes, or the container's limit if that is lower. It returns 0 if
// the size is unknown.
func systemMemory() int64 {
	limit, err := memlimit.FromSystem()
	if err != nil {
		return 0
	}
	if contained, err := memlimit.FromCgroup(); err == nil {
		limit = min(limit, contained)
	}
	return int64(limit)
}

// HeapLimit returns the recommended [debug.SetMemoryLimit] for a process that only runs nodes, or
// 0 if the available memory is unknown. Nodes respect that limit but never set it. With cgo, the
// runtime does not count the disk store's cache, so build such a program with CGO_ENABLED=0.
func HeapLimit() int64 { return heapOf(systemMemory()) }

// heapOf returns the Go memory limit for a total of limit bytes. It leaves space for the executable and for the
// kernel's memory for the process.
func heapOf(limit int64) int64 { return max(0, limit-min(gib, limit/8)-16*mib) }

// check rejects a maximum value size above a quarter of the request budget, because a write holds several copies
// of its value.
func (p *memoryPlan) check(value int64, setting settingNames) error {
	if most := p.Requests / 4; p.Limit > 0 && value > most {
		return fmt.Errorf("%s %s: with %s of memory in this container or machine, the maximum value size is %s",
			setting("Limits.Value"), humanize.IBytes(uint64(value)), humanize.IBytes(uint64(p.Limit)), humanize.IBytes(uint64(most)))
	}
	return nil
}

// limits returns the limits of the HTTP API. Half of the connections may have a request in progress.
func (p *memoryPlan) limits() httpapi.Limits {
	l := httpapi.Limits{Connections: p.Connections}
	if p.Connections > 0 {
		l.InFlight = min(maxInFlight, p.Connections/2)
	}
	return l
}

// perProtocol returns the plan for one client protocol. If two is set, HTTP and Redis are both served, and each
// gets half of the request memory and connections.
func (p memoryPlan) perProtocol(two bool) memoryPlan {
	if two {
		p.Requests /= 2
		p.Connections /= 2
	}
	return p
}

// budgetOf returns a budget of the given size, or nil if the size is 0 because there is no plan.
func budgetOf(bytes int64) *budget.Budget {
	if bytes == 0 {
		return nil
	}
	return budget.New(bytes)
}

// log writes the plan to the log.
func (p *memoryPlan) log(logger hclog.Logger) {
	size := func(n int64) string { return humanize.IBytes(uint64(n)) }
	logger.Info("memory", "limit", size(p.Limit), "heap", size(p.Heap), "store", size(p.Store),
		"requests", size(p.Requests), "peers", size(p.Peers), "work", size(p.Work), "connections", p.Connections)
}

// workMemory returns the node's pool, or nil if there is no plan. It borrows a third of what the memory
// store does not use. The rest is for the journal's and the store's copies of what a transaction writes.
func (i *instance) workMemory() *work.Pool {
	planned := int(i.memory.Work)
	store, inMemory := i.store.(*memorykv.Store)
	switch {
	case planned == 0:
		return nil
	case !inMemory:
		return work.Fixed(planned)
	}
	return work.NewPool(func() int { return planned + int(max(0, i.memory.Store-store.Resident())/3) })
}

// storeMemoryUsage returns a function that reports the size and limit of the memory store, or nil
// for any other store.
func (i *instance) storeMemoryUsage() func() (used, limit int64) {
	if i.Store.kind() != storeMemory {
		return nil
	}
	return func() (int64, int64) {
		_, limit := i.process.Node.Room()
		return i.process.Node.Stats().Resident, limit
	}
}

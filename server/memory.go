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
	// maxInFlight is how many requests are served at once, however much memory there is.
	maxInFlight = 4096
)

// memoryPlan says who may take how much of the memory that a node has. All of it is on
// Go's heap, the entries of a store in memory and the cache of one on disk included.
// The zero memoryPlan bounds nothing.
type memoryPlan struct {
	Limit       int64 // of the container, or what the machine has
	Heap        int64 // what Go may take: GOMEMLIMIT
	Store       int64 // entries in memory; the cache of a store on disk
	MemTable    int64 // what a store on disk gathers before it writes a table, of which it has several
	Requests    int64 // what requests of clients hold
	Work        int64 // what scripts, transactions and their replies hold; see workMemory
	Peers       int64 // what requests of other nodes hold
	Connections int   // of clients
	OpenTables  int   // of a store on disk
}

// planMemory shares out limit bytes. heap is GOMEMLIMIT where the user has set it, else 0.
//
// The store comes first. What requests and peers get is half of what is left, for the
// garbage collector needs some room to work in.
func planMemory(limit, heap int64, store *Store) (memoryPlan, error) {
	const (
		fixed = 40 * mib // the runtime, the ring, gossip, and connections that do nothing
		least = 8 * mib  // what requests get, however small the container
	)
	p := memoryPlan{Limit: limit, Heap: heapOf(limit)}
	if heap > 0 {
		p.Heap = min(heap, limit)
	}
	taken := int64(0)
	switch store.kind() {
	case storeMemory:
		most := max(16*mib, p.Heap-max(80*mib, p.Heap/8))
		if p.Store = store.MaxMemory; p.Store == 0 {
			p.Store = min(limit/2, most)
		}
		if p.Store > most {
			return p, fmt.Errorf("with %s of memory in this container or machine, the store can use at most %s",
				humanize.IBytes(uint64(limit)), humanize.IBytes(uint64(most)))
		}
		taken = p.Store
	case storeDisk:
		p.MemTable = min(32*mib, limit/64)
		tables := 6 * p.MemTable                      // those that fill, wait and are written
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

// plan shares out the memory that a node may take.
func (c *Config) plan() (memoryPlan, error) {
	limit, heap := c.Limits.Memory, c.Limits.Memory
	if limit == 0 {
		limit = systemMemory()
		if set := debug.SetMemoryLimit(-1); set < math.MaxInt64 {
			heap = set
		}
	}
	if limit == 0 {
		return memoryPlan{Store: c.Store.DiskCache}, nil // nothing is known of this system's memory
	}
	p, err := planMemory(limit, heap, &c.Store)
	if err != nil {
		field := "Store.MaxMemory"
		if c.Store.kind() == storeDisk {
			field = "Store.DiskCache"
		}
		return p, fmt.Errorf("%s %s: %w", c.setting(field), humanize.IBytes(uint64(p.Store)), err)
	}
	// What is left is for other nodes. So however many clients come, and however large the
	// store is, each can open what it needs.
	p.Connections = min(p.Connections, process.FileLimit()/2)
	p.OpenTables = min(4000, process.FileLimit()/4)
	return p, p.check(c.Limits.Value, c.setting)
}

// systemMemory returns how many bytes the container has, or else the machine; 0 where that
// is not known.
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
// 0 if the available memory is unknown. Nodes respect that limit but never set it.
func HeapLimit() int64 { return heapOf(systemMemory()) }

// heapOf returns how much of the memory Go may take. Beside the heap there are the program
// itself and what the kernel keeps for it.
func heapOf(limit int64) int64 { return max(0, limit-min(gib, limit/8)-16*mib) }

// check refuses values that are too large to travel through so little memory: a value is
// there several times while it is written.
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

// ofClients returns the plan for clients of one protocol, where they come by two or by one: each
// gets half then.
func (p memoryPlan) ofClients(two bool) memoryPlan {
	if two {
		p.Requests, p.Connections = p.Requests/2, p.Connections/2
	}
	return p
}

// budgetOf returns a budget of what a plan says, nil where there is no plan.
func budgetOf(bytes int64) *budget.Budget {
	if bytes == 0 {
		return nil
	}
	return budget.New(bytes)
}

// log tells what was planned.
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

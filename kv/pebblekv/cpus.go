package pebblekv

import "github.com/thunderdb/thunderdb/internal/base/process"

// A store uses further CPUs for large writes (share.go) and for compactions. GOMAXPROCS may be the host's count in a small
// container, so the size of the memtables, which follows from the node's memory, limits both too.
const (
	// fewCPUs is the most CPUs on which writes are not shared, because requests and compactions keep them busy.
	fewCPUs = 2
	// memTablePerShare and memTablePerCompaction are how much of a memtable's size allows for one more.
	memTablePerShare      = 1 << 20
	memTablePerCompaction = 4 << 20
	// usualCompactions may run in every store.
	usualCompactions = 2
)

// cpus describes the CPUs that a store may use. Tests replace it.
type cpus struct {
	count   int
	sharers int64 // how many goroutines may help with all writes together
	idle    func() int
}

// cpusFor returns what a store with memtables of some size may use of count CPUs.
func cpusFor(count int, memTable int64) *cpus {
	c := &cpus{count: count, idle: process.IdleCPUs}
	if count > fewCPUs {
		c.sharers = min(int64(count-1), memTable/memTablePerShare)
	}
	return c
}

// enlistSharers reserves up to wanted goroutines for which CPUs are idle, and returns their number. The caller must
// release them to e.sharers.
func (e *engine) enlistSharers(wanted int) (enlisted int) {
	for enlisted < wanted && e.sharers.TryAcquire(1) {
		enlisted++
	}
	if enlisted == 0 {
		return 0
	}
	surplus := max(0, enlisted-e.cpus.idle())
	e.sharers.Release(int64(surplus))
	return enlisted - surplus
}

// compactionRange returns how many compactions may run without a backlog, and with one. It does not wait, because Pebble
// calls it under its lock.
//
// More compactions help only if the usual ones are short of CPUs. If reads wait for the disk, they would take its time from
// the clients. And the disk's reserve suffices only for the usual ones, so each further one needs as much free space again.
func (e *engine) compactionRange() (lower, upper int) {
	if e.waits.areRecent() {
		return 1, usualCompactions
	}
	byCPUs := int64(e.cpus.count / 4)
	byMemory := e.memTable / memTablePerCompaction
	bySpace := usualCompactions + e.room.spare.Load()/maxReserve
	return 1, int(max(usualCompactions, min(byCPUs, byMemory, bySpace)))
}

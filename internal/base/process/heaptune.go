package process

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// The code in heaptune*.go tunes the garbage collector for a process that runs a node.
//
// By default, Go collects when the heap has grown to twice the live data. A node with few entries would then
// collect a hundred times per second. A node with many would use twice their memory, although entries contain no
// pointers and are almost free to scan. So a server process:
//
//   - stays within the available memory, unless GOMEMLIMIT is set;
//   - collects when the garbage reaches heap.headroom, unless GOGC is set;
//   - returns that headroom to the operating system while idle, again unless GOGC is set.
//
// These settings affect the whole process, so package server leaves them to the main program.

const (
	minHeadroom = 32 << 20 // bytes
	// A process counts as idle if it allocates at most quietBytes during quietTime.
	quietBytes = 16 << 20
	quietTime  = 10 * time.Second
	// quietCPU is the largest fraction of its CPU limit that an idle process uses. Allocations alone are not
	// enough, because under a low limit even an overloaded process allocates little.
	quietCPU = 0.5
)

// LimitHeap sets the runtime's soft memory limit in bytes. It does nothing if limit is 0 or GOMEMLIMIT is set.
func LimitHeap(limit int64) {
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}

// TuneHeap keeps adjusting the garbage collector's target until ctx is done. It returns at once if GOGC is set.
func TuneHeap(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	process{readHeap, cpuTime, CPULimit, debug.SetGCPercent, debug.FreeOSMemory, pauseHugePages}.tune(ctx)
}

func cpuTime() time.Duration {
	user, system, _ := CPUTime() // If it is unknown, only allocations count.
	return time.Duration(user + system)
}

// process holds the runtime functions that tune uses, so that tests can replace them.
type process struct {
	read           func() heap
	cpuTime        func() time.Duration
	cpuLimit       func() float64
	setGCPercent   func(int) int
	freeOSMemory   func()
	pauseHugePages func() (resume func())
}

func (p process) tune(ctx context.Context) {
	var resume func() // Re-enables huge pages. It is nil while the process is busy.
	before := p.read()
	since := time.Now()
	cpuBefore := p.cpuTime()
	percent := 0
	for range sleep.Ticks(ctx, time.Second) {
		now := p.read()
		if now.percent() != percent { // Setting it stops the world.
			percent = now.percent()
			p.setGCPercent(percent)
		}
		switch {
		case now.allocated-before.allocated > quietBytes:
			if resume != nil {
				resume()
			}
			resume = nil
		case time.Since(since) < quietTime:
			continue
		case (p.cpuTime() - cpuBefore).Seconds() > quietCPU*p.cpuLimit()*time.Since(since).Seconds():
			// Releasing memory now would stall requests.
		case resume == nil:
			resume = p.pauseHugePages()
			fallthrough
		case now.wasteful():
			p.freeOSMemory()
		}
		before = now
		since = time.Now()
		cpuBefore = p.cpuTime()
	}
}

// heap is the state of Go's heap, in bytes.
type heap struct {
	live      uint64 // reachable at the last collection
	scanned   uint64 // scanned by each collection: stacks, and objects with pointers
	held      uint64 // live data, garbage, and free memory not yet returned to the OS
	allocated uint64 // the total since the process started
}

func readHeap() heap {
	read := func(name string) uint64 {
		sample := []metrics.Sample{{Name: name + ":bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	return heap{
		live: read("/gc/heap/live"), scanned: read("/gc/scan/total"), allocated: read("/gc/heap/allocs"),
		held: read("/memory/classes/heap/objects") + read("/memory/classes/heap/free"),
	}
}

// headroom returns how many bytes of garbage may accumulate. It grows with the cost of a collection.
func (h heap) headroom() uint64 { return max(minHeadroom, h.live/8, min(h.live, h.scanned)) }

// percent converts the headroom to a GOGC value. The runtime treats the heap as at least 4 MiB.
func (h heap) percent() int { return int(100 * h.headroom() / max(h.live, 4<<20)) }

// wasteful reports whether enough memory could be returned to the OS to justify a collection.
func (h heap) wasteful() bool { return h.held > h.live+h.live/64+1<<20 }

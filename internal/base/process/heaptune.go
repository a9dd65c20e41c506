package process

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// The code in heaptune*.go sets the garbage collector for a process that runs a node.
//
// Go lets a heap grow to twice what is live before it collects. That suits no node. One with few
// entries would collect a hundred times a second. One with many would take twice their memory,
// though they have no pointers and cost the collector next to nothing. So a process that serves
//
//   - keeps to the memory there is, unless GOMEMLIMIT is set;
//   - collects when there is as much garbage as heap.headroom says, unless GOGC is set;
//   - and then also gives the headroom back to the system while it is quiet.
//
// These settings are the whole process's, so package server leaves them to its program.

const (
	minHeadroom = 32 << 20 // bytes
	// quietBytes is what a quiet process allocates in quietTime at most.
	quietBytes = 16 << 20
	quietTime  = 10 * time.Second
	// quietCPU is the most of its CPU limit that it uses. With a low limit, even an overloaded process allocates little.
	quietCPU = 0.5
)

// LimitHeap has the garbage collector keep to so many bytes; 0 is no limit.
func LimitHeap(limit int64) {
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}

// TuneHeap sets when the garbage collector runs, until ctx ends.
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

// process is what is tuned. Tests have one of their own.
type process struct {
	read           func() heap
	cpuTime        func() time.Duration
	cpuLimit       func() float64
	setGCPercent   func(int) int
	freeOSMemory   func()
	pauseHugePages func() (resume func())
}

func (p process) tune(ctx context.Context) {
	var resume func() // of huge pages; nil while the process is busy
	before, since := p.read(), time.Now()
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
		before, since = now, time.Now()
		cpuBefore = p.cpuTime()
	}
}

// heap is the state of Go's heap, in bytes.
type heap struct {
	live      uint64 // after the last collection
	scanned   uint64 // what a collection has to read: stacks, and objects with pointers
	held      uint64 // live, garbage, and free but not given back
	allocated uint64 // since the start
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

// headroom returns how much garbage may gather: the more, the more a collection costs.
func (h heap) headroom() uint64 { return max(minHeadroom, h.live/8, min(h.live, h.scanned)) }

// percent returns the headroom as a value of GOGC. Go counts a heap as 4 MiB at least.
func (h heap) percent() int { return int(100 * h.headroom() / max(h.live, 4<<20)) }

// wasteful reports whether enough could be given back to be worth a collection.
func (h heap) wasteful() bool { return h.held > h.live+h.live/64+1<<20 }

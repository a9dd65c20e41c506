package main

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// newCPUGroup creates a cgroup whose processes may use a fraction of one CPU.
func newCPUGroup(fraction float64) (launch.CPUGroup, error) {
	const quota = time.Millisecond // This is the kernel's minimum. It gives the shortest pauses.
	return launch.NewCPUGroup(quota, time.Duration(float64(quota)/fraction))
}

// limitCPU gives each node a fraction of one CPU.
func (c *cluster) limitCPU(fraction float64) error {
	for node := range c.nodes {
		g, err := newCPUGroup(fraction)
		if err != nil {
			return err
		}
		c.groups = append(c.groups, g)
		if err := g.Add(c.processes[node].Process.Pid); err != nil {
			return err
		}
	}
	return nil
}

// withTwoCPUs moves this process to one CPU, and calls use with the number of another, which is for the nodes.
// It keeps both busy, so that a small cluster, which leaves them more idle time, runs under the same conditions
// as a large one.
func withTwoCPUs(ctx context.Context, use func(nodeCPU string) error) error {
	cpus, err := allowedCPUs()
	if err != nil {
		return err
	}
	if len(cpus) < 2 {
		return errors.New("the clients and the nodes need a CPU each, but only one is available")
	}
	clientCPU := strconv.Itoa(cpus[0])
	nodeCPU := strconv.Itoa(cpus[len(cpus)-1])
	runtime.GOMAXPROCS(1)
	if err := pin(ctx, os.Getpid(), clientCPU); err != nil {
		return err
	}

	filler := self(ctx, roleFiller)
	if err := filler.Start(); err != nil {
		return err
	}
	defer launch.Kill(filler)
	if err := command(ctx, "chrt", "--all-tasks", "--idle", "--pid", "0", strconv.Itoa(filler.Process.Pid)); err != nil {
		return err
	}
	if err := pin(ctx, filler.Process.Pid, nodeCPU); err != nil {
		return err
	}
	return whilePolling(func() error { return use(nodeCPU) })
}

func pin(ctx context.Context, pid int, cpu string) error {
	return command(ctx, "taskset", "--all-tasks", "--cpu-list", "--pid", cpu, strconv.Itoa(pid))
}

// fillCaches writes to memory until ctx is done. It evicts the nodes' data from the CPU's caches, as more nodes would.
func fillCaches(ctx context.Context) {
	const cacheLine = 64
	memory := make([]byte, 4<<20)
	for ctx.Err() == nil {
		for i := 0; i < len(memory); i += cacheLine {
			memory[i]++
		}
	}
}

// whilePolling keeps Go's network poller from sleeping while do runs. Otherwise a node would pay for
// waking the clients' CPU with its replies. Two goroutines pass a byte back and forth through pipes.
func whilePolling(do func() error) error {
	var passing sync.WaitGroup
	defer passing.Wait()
	var readers, writers [2]*os.File
	for i := range readers {
		var err error
		if readers[i], writers[i], err = os.Pipe(); err != nil {
			return err
		}
		defer closeAll([]*os.File{readers[i], writers[i]})
	}
	for i := range readers {
		// The wrappers hide the files' types, with which io.Copy would use splice(2).
		to := struct{ io.Writer }{writers[1-i]}
		from := struct{ io.Reader }{readers[i]}
		passing.Go(func() { _, _ = io.Copy(to, from) }) // It ends when the pipes are closed.
	}
	if _, err := writers[0].Write([]byte{0}); err != nil {
		return err
	}
	return do()
}

package main

import (
	"cmp"
	"context"
	"fmt"
	"net/rpc"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
)

// fleet is a cluster in as few processes as the limit of open files allows.
type fleet struct {
	processes []*exec.Cmd
	hosts     []*rpc.Client // of the processes
	nodes     []Node
}

// start forms a cluster with capacity for one more node, and writes 1,000 small keys.
func (f *fleet) start(ctx context.Context, size int) error {
	const filesPerPeer = 8 // a node's sockets for each other node, with a margin
	var files syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files)
	for err == nil && uint64(len(f.hosts)) <= uint64(size*(size+1)*filesPerPeer)/files.Cur {
		err = f.startHost(ctx)
	}
	// The first node bootstraps the cluster. If all others started at once, they would starve each
	// other of CPU, and gossip would declare them down.
	for count := 1; err == nil && len(f.nodes) < size; count = min(startBatch, size-len(f.nodes)) {
		err = f.add(count)
	}
	if err != nil {
		return err
	}
	db, err := thunder.New(f.nodes[0].HTTP)
	if err != nil {
		return err
	}
	defer db.Close()
	err = f.awaitOK(ctx)
	for i := 0; i < 1000 && err == nil; i++ {
		_, err = db.Put(ctx, fmt.Sprint("key", i), []byte(strings.Repeat("v", 36)))
	}
	return err
}

func (f *fleet) startHost(ctx context.Context) error {
	cmd := self(ctx, roleHost)
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	f.processes = append(f.processes, cmd)
	f.hosts = append(f.hosts, rpc.NewClient(pipes{out, in}))
	return nil
}

// add starts nodes in parallel, and returns when they are ready.
func (f *fleet) add(count int) error {
	had := len(f.nodes)
	seeds := each(f.nodes[:min(had, 1)], func(n Node) string { return n.Gossip })
	f.nodes = append(f.nodes, make([]Node, count)...)
	return parallel(count, func(i int) error {
		return f.hostOf(had+i).Call("Host.Start", Node{Name: fmt.Sprintf("n%03d", had+i+1), Seeds: seeds}, &f.nodes[had+i])
	})
}

func (f *fleet) hostOf(node int) *rpc.Client { return f.hosts[node%len(f.hosts)] }

// awaitOK waits until the first node reports all nodes as healthy members.
func (f *fleet) awaitOK(ctx context.Context) error {
	return f.nodes[0].await(ctx, func(s *thunder.Cluster) bool {
		return launch.OKOrSlow(s) && s.Settled && len(s.Members) == len(f.nodes)
	})
}

func (n Node) await(ctx context.Context, wanted func(*thunder.Cluster) bool) error {
	return awaitStatus(ctx, n.HTTP, 200*time.Millisecond, wanted)
}

// cost is the CPU seconds of all nodes, and the bytes on the loopback interface, with packet headers.
type cost struct{ cpu, bytes float64 }

func (f *fleet) used() (sum cost, err error) {
	for _, host := range f.hosts {
		var cpu time.Duration
		if err := host.Call("Host.CPU", struct{}{}, &cpu); err != nil {
			return sum, fmt.Errorf("read the CPU time: %w", err)
		}
		sum.cpu += cpu.Seconds()
	}
	sum.bytes, err = loopbackBytes()
	return sum, err
}

// loopbackBytes returns the bytes that have crossed the loopback interface, with packet headers.
func loopbackBytes() (float64, error) {
	process, err := procfs.Self()
	if err != nil {
		return 0, err
	}
	devices, err := process.NetDev()
	return float64(devices["lo"].TxBytes), err
}

// costOf returns what is used while do runs.
func (f *fleet) costOf(do func() error) (cost, error) {
	before, err := f.used()
	if err == nil {
		err = do()
	}
	after, afterErr := f.used()
	return cost{after.cpu - before.cpu, after.bytes - before.bytes}, cmp.Or(err, afterErr)
}

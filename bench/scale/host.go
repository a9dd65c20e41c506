//go:build linux

package main

import (
	"context"
	"io"
	"log"
	"net/rpc"
	"os"
	"os/exec"
	"runtime/pprof"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/server"
)

// Host runs nodes in its process. Package rpc calls its methods, concurrently. The calls come
// through pipes, so they are no traffic.
type Host struct {
	cut atomic.Value // the name of the node that is cut off
}

// Node is where a node is reached.
type Node struct{ Name, HTTP, Gossip string }

// Order is a node that is to be started. Without seeds it founds a cluster.
type Order struct {
	Name  string
	Seeds []string
}

// Start starts a node, and returns when it is ready. The node ends with the process.
func (h *Host) Start(o Order, started *Node) error {
	s, err := server.New(server.Config{
		Name:    o.Name,
		Cluster: server.Cluster{Join: o.Seeds},
		Limits:  server.Limits{Memory: 1 << 30},
		Cut:     func() bool { return h.cut.Load() == o.Name },
	})
	if err != nil {
		return err
	}
	go func() { log.Fatalf("%s has ended: %v", o.Name, s.Run(context.Background())) }()
	*started = Node{Name: o.Name, HTTP: s.HTTPAddr(), Gossip: s.GossipAddr()}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if s.AwaitReady(ctx) != nil {
		return s.Ready() // which says what it waits for
	}
	return nil
}

// Cut cuts a node off, if it is here. For the others it is dead.
func (h *Host) Cut(name string, _ *struct{}) error { //nolint:unparam // net/rpc requires this signature
	h.cut.Store(name)
	return nil
}

// Processor tells how much processor time the process has used, in the kernel too.
func (*Host) Processor(_ struct{}, used *time.Duration) error {
	var u syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	*used = time.Duration(u.Utime.Nano() + u.Stime.Nano())
	return err
}

// Profile begins to write a processor profile to a file; "" ends it.
func (*Host) Profile(path string, _ *struct{}) error {
	if path == "" {
		pprof.StopCPUProfile()
		return nil
	}
	f, err := os.Create(path) // closed with the process
	if err != nil {
		return err
	}
	return pprof.StartCPUProfile(f)
}

type pipes struct {
	io.Reader
	io.WriteCloser
}

// serveHost is a Host until the standard input ends.
func serveHost() error {
	s := rpc.NewServer()
	if err := s.Register(new(Host)); err != nil {
		return err
	}
	s.ServeConn(pipes{os.Stdin, os.Stdout})
	return nil
}

// process is a Host as its parent sees it.
type process struct {
	*rpc.Client
	cmd *exec.Cmd
}

func startProcess() (*process, error) {
	cmd := again(roleHost)
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &process{Client: rpc.NewClient(pipes{out, in}), cmd: cmd}, nil
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have ended, and has said why
	_ = p.cmd.Wait()
}

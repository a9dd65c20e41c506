package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/rpc"
	"os"
	"runtime/pprof"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/server"
)

// roleVariable is set in the environment of the processes that this program starts of itself.
const (
	roleVariable  = "SCALE_ROLE"
	roleIsolated  = "isolated"  // measures, in its own network or mount namespace
	roleHost      = "host"      // runs nodes
	roleFiller    = "filler"    // uses up idle CPU time
	roleMux       = "mux"       // serves a map through gorilla/mux
	roleGenerator = "generator" // runs one row of burst
	roleVolume    = "volume"    // serves a simulated volume
)

// Host runs nodes in its process. Package rpc calls its methods concurrently. The calls use pipes, so
// they do not count as traffic.
type Host struct {
	isolated atomic.Value // the name of the node that reaches no other
}

// Node describes a node. Without seeds it bootstraps a cluster.
type Node struct {
	Name, HTTP, Gossip string
	Seeds              []string
}

// Start starts a node, and returns its addresses once it is ready. It runs until the process exits.
func (h *Host) Start(n Node, started *Node) error {
	s, err := server.New(server.Config{
		Name:    n.Name,
		Cluster: server.Cluster{Join: n.Seeds},
		Store:   server.Store{URL: "memory"},
		Limits:  server.Limits{Memory: 1 << 30},
		Cut:     func() bool { return h.isolated.Load() == n.Name },
	})
	if err != nil {
		return err
	}
	go func() { log.Fatalf("%s has stopped: %v", n.Name, s.Run(context.Background())) }()
	*started = Node{Name: n.Name, HTTP: s.HTTPAddr(), Gossip: s.GossipAddr()}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	if s.AwaitReady(ctx) != nil {
		return fmt.Errorf("start %s: %w", n.Name, s.Ready()) // says what it waits for
	}
	return nil
}

// Isolate partitions a node of this host from all others.
func (h *Host) Isolate(name string, _ *struct{}) error { //nolint:unparam // net/rpc requires this signature
	h.isolated.Store(name)
	return nil
}

// CPU returns the user and system time of the process.
func (*Host) CPU(_ struct{}, used *time.Duration) error {
	var u syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	*used = time.Duration(u.Utime.Nano() + u.Stime.Nano())
	return err
}

// Profile starts writing a CPU profile to a file; "" stops it.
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

// serveHost serves a Host until standard input is closed.
func serveHost() error {
	s := rpc.NewServer()
	if err := s.Register(new(Host)); err != nil {
		return err
	}
	s.ServeConn(pipes{os.Stdin, os.Stdout})
	return nil
}

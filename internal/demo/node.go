package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"runtime/debug"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/server"
)

// NodeCommand is the command of this program that [RunChaos] runs for each node. It calls [RunNode].
const NodeCommand = "demo-node"

// What a node is told on its standard input.
const (
	orderCut  = "cut"  // be cut off from the other nodes
	orderMend = "mend" // be connected again
)

// RunNode runs a node until in ends, which it also does if who holds the other end is killed. in is JSON:
// a server.Config, and then orders.
func RunNode(ctx context.Context, in io.Reader, logger hclog.Logger) error {
	orders := json.NewDecoder(in)
	var cfg server.Config
	if err := orders.Decode(&cfg); err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	debug.SetMemoryLimit(cfg.Limits.Memory)
	cfg.Logger = logger
	var cut atomic.Bool
	cfg.Cut = cut.Load
	s, err := server.New(cfg)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	go func() { // it ends with the process
		defer stop()
		for {
			var order string
			if orders.Decode(&order) != nil {
				return
			}
			cut.Store(order == orderCut)
		}
	}()
	return s.Run(ctx)
}

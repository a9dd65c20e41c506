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

// The commands that a node process accepts on its standard input.
const (
	orderCut       = "cut"  // Simulate a network partition from the other nodes.
	orderReconnect = "mend" // End the partition.
)

// RunNode runs a node that is controlled through in, a JSON stream of one server.Config followed by commands.
// The node shuts down at the end of the stream, so it does not outlive a parent process that is killed.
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
	go func() { // This goroutine may block in a read until the process exits.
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

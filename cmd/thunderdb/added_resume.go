package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// resumePoll is how often the cluster is asked about a node until it has answered.
const resumePoll = 500 * time.Millisecond

func newResumeAddedCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "resume-added DIR -- [SERVE FLAGS]",
		Short: "Run the members whose stores are in DIR, for docker-compose.yml",
		Long: `Resume-added runs a node for each store in DIR that belongs to a member of the cluster at
--addr and is not in use. It tries each store once, so a node that is stopped later stays
stopped. It runs until it is interrupted, even if there is no such store.`,
		Example: "  docker compose up",
		Hidden:  true,
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			seeds, err := clientPerAddr(cmd)
			defer func() {
				for _, seed := range seeds {
					seed.Close()
				}
			}()
			if err != nil {
				return err
			}
			return addedNodes{dir: args[0], flags: args[1:]}.resumeAll(cmd.Context(), seeds, cmd.ErrOrStderr())
		},
	}
}

// clientPerAddr returns a client for each node in --addr. The caller closes them, even after an error.
func clientPerAddr(cmd *cobra.Command) (clients []*client.Client, err error) {
	addrs, err := cmd.Flags().GetStringSlice("addr")
	if err != nil {
		return nil, err
	}
	opts, err := withSecrets(cmd, client.Options{Tries: 1})
	if err != nil {
		return nil, err
	}
	for _, addr := range addrs {
		c, err := opts.New(addr)
		if err != nil {
			return clients, usageError{err}
		}
		clients = append(clients, c)
	}
	return clients, nil
}

// resumeAll resumes the nodes concurrently, and returns when ctx is done and they have shut down.
func (a addedNodes) resumeAll(ctx context.Context, seeds []*client.Client, stderr io.Writer) error {
	stores, err := os.ReadDir(a.dir)
	if err != nil {
		return fmt.Errorf("list the stores: %w", err)
	}
	var nodes sync.WaitGroup
	var logMu sync.Mutex
	for _, store := range stores {
		if !store.IsDir() {
			continue
		}
		log := &nodeLog{name: store.Name(), mu: &logMu, out: stderr}
		nodes.Go(func() {
			if err := a.resume(ctx, store.Name(), seeds, log); err != nil && ctx.Err() == nil {
				log.println("not running here:", err)
			}
		})
	}
	<-ctx.Done() // a service that exits would be restarted, and would fail `up --wait`
	nodes.Wait()
	return nil
}

// resume runs a node if it is still a member. It keeps the weight and zone that the cluster has for it.
func (a addedNodes) resume(ctx context.Context, name string, seeds []*client.Client, log *nodeLog) error {
	state, err := awaitMembership(ctx, name, seeds, log)
	if err != nil {
		return err
	}
	var flags []string
	if m := state.Member(name); m != nil && m.Weight > 0 {
		flags = []string{"--weight=" + strconv.Itoa(m.Weight), "--zone=" + m.Zone}
	}
	return a.serve(ctx, name, log, flags...)
}

// errNotMember is returned for a node that has left, was removed, or belongs to another cluster.
// Started again, it would join as a new member.
var errNotMember = errors.New("it is not a member of the cluster, and its store is unused")

// awaitMembership returns the state of a seed whose cluster needs the node, or errNotMember.
func awaitMembership(ctx context.Context, name string, seeds []*client.Client, log *nodeLog) (*client.Cluster, error) {
	reported := map[string]bool{}
	for {
		absent := false
		for _, seed := range seeds {
			state, err := seed.Cluster(ctx)
			switch {
			case ctx.Err() != nil:
				return nil, ctx.Err()
			case err != nil:
				if !reported[err.Error()] {
					reported[err.Error()] = true
					log.println("waiting for the cluster:", err)
				}
			case state.Name == "": // the seed has not joined
			case !isOut(state, name):
				return state, nil
			case state.State != client.StateDown: // a seed without a majority may have an outdated ring
				absent = true
			}
		}
		if absent {
			return nil, errNotMember
		}
		if !sleep.For(ctx, resumePoll) {
			return nil, ctx.Err()
		}
	}
}

// nodeLog puts a node's name before each message, because several nodes share one output.
type nodeLog struct {
	name string
	mu   *sync.Mutex // guards out
	out  io.Writer
}

// Write implements io.Writer.
func (l *nodeLog) Write(message []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err := fmt.Fprintf(l.out, "%s | %s", l.name, message); err != nil {
		return 0, err
	}
	return len(message), nil
}

func (l *nodeLog) println(args ...any) {
	_, _ = fmt.Fprintln(l, args...) // there is nowhere else to report a failure
}

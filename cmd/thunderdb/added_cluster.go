package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/added"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
)

// resumePoll is how often the cluster is asked about a node until it has answered.
const resumePoll = 500 * time.Millisecond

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
	opts.HTTP = nodehttp.Direct(opts.TLS)
	for _, addr := range addrs {
		c, err := opts.New(addr)
		if err != nil {
			return clients, usageError{err}
		}
		clients = append(clients, c)
	}
	return clients, nil
}

// composeCluster is the cluster of docker-compose.yml.
type composeCluster struct {
	seeds     []*client.Client
	flags     []string // All nodes get these flags of serve.
	sharedLog bool     // Several nodes write to stderr.

	mu     sync.Mutex // guards stderr
	stderr io.Writer
}

// Member implements added.Cluster. A member keeps the weight and zone that the cluster has for it.
func (c *composeCluster) Member(ctx context.Context, name string) (flags []string, err error) {
	state, err := awaitMembership(ctx, name, c.seeds, c.logOf(name))
	if err != nil {
		return nil, err
	}
	if m := state.Member(name); m != nil && m.Weight > 0 {
		flags = []string{"--weight=" + strconv.Itoa(m.Weight), "--zone=" + m.Zone}
	}
	return flags, nil
}

// Serve implements added.Cluster with the serve command.
func (c *composeCluster) Serve(ctx context.Context, name, dir string, flags []string) error {
	root := newRootCommand()
	root.SetArgs(slices.Concat([]string{"serve"}, c.flags, flags, []string{"--name=" + name, "--store=disk:" + dir}))
	root.SetErr(c.logOf(name))
	return root.ExecuteContext(ctx)
}

// Running implements added.Cluster.
func (c *composeCluster) Running(ctx context.Context) bool {
	return slices.ContainsFunc(c.seeds, func(seed *client.Client) bool {
		probe, cancel := context.WithTimeout(ctx, timelimit.Of(2*time.Second))
		defer cancel()
		_, err := seed.Document(probe, "/livez")
		return err == nil
	})
}

// Log implements added.Cluster.
func (c *composeCluster) Log(name, message string) { c.logOf(name).println(message) }

func (c *composeCluster) logOf(name string) *nodeLog {
	log := &nodeLog{mu: &c.mu, out: c.stderr}
	if c.sharedLog {
		log.prefix = name + " | "
	}
	return log
}

// awaitMembership returns the state of a seed whose cluster needs the node, or added.ErrNotMember.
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
			case isNeeded(ctx, seed, state, name):
				return state, nil
			case !hasDrained(ctx, seed, state, name): // the rebalance may still come to wait for it
			case state.State != client.StateDown: // a seed without a majority may have an outdated ring
				absent = true
			}
		}
		if absent {
			return nil, added.ErrNotMember
		}
		if !sleep.For(ctx, resumePoll) {
			return nil, ctx.Err()
		}
	}
}

// isNeeded reports whether a node is known to be a member, or to be draining. state is the report of seed.
func isNeeded(ctx context.Context, seed *client.Client, state *client.Cluster, name string) bool {
	if !lacksMember(state, name) {
		return true
	}
	if state.Change == nil {
		return false
	}
	if slices.Contains(state.Change.WaitingFor, name) {
		return true
	}
	read, err := seed.Ring(ctx)
	return err == nil && slices.ContainsFunc(read.Members, func(m client.RingMember) bool { return m.Name == name })
}

// nodeLog puts a prefix before each message, so that several nodes can share one output.
type nodeLog struct {
	prefix string
	mu     *sync.Mutex // guards out
	out    io.Writer
}

// Write implements io.Writer.
func (l *nodeLog) Write(message []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err := fmt.Fprintf(l.out, "%s%s", l.prefix, message); err != nil {
		return 0, err
	}
	return len(message), nil
}

func (l *nodeLog) println(args ...any) {
	_, _ = fmt.Fprintln(l, args...) // there is nowhere else to report a failure
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	estimate "github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/launch"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

func newLeaveCommand() *cobra.Command {
	var flags changeFlags
	cmd := &cobra.Command{
		Use:        "leave",
		SuggestFor: []string{"decommission", "drain"},
		Short:      "Decommission a node: drain its data and remove it from the cluster",
		Long: `Leave moves the data of the node at --addr to the other members and removes the node
from the cluster. The node then exits with code 0. The command waits for this; if it is
interrupted, the node continues to drain. If a member that is down blocks the rebalance,
the command fails immediately and says what to do. It is refused if the other members
lack the space for the data.

A node that is restarted joins again, so first turn off its container's restart policy.
In a Kubernetes StatefulSet, the node stays idle instead of exiting: scale down afterwards.`,
		Example: "  thunderdb leave --addr 10.0.0.7:8080 --dry-run\n  thunderdb leave --addr 10.0.0.7:8080",
		Args:    cobra.ArbitraryArgs, // RunE rejects them, once it can ask the cluster.
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usageError{leaveByNameError(cmd, args[0])}
			}
			addrs, err := cmd.Flags().GetStringSlice("addr")
			if err != nil {
				return err
			}
			if len(addrs) != 1 {
				return usageError{fmt.Errorf("--addr lists %d nodes: specify only the node to decommission", len(addrs))}
			}
			// The command polls, so individual requests need no retries.
			opts, err := withSecrets(cmd, client.Options{Tries: 1})
			if err != nil {
				return err
			}
			return withClient(cmd, opts, func(c *client.Client) error {
				// If the node does not answer, the next request reports that.
				if state, err := c.Cluster(cmd.Context()); err == nil && launch.IsIdle(state) {
					cmd.PrintErrln("the node has already left, and is idle")
					return nil
				}
				d := &departure{db: c, addr: addrs[0], opts: opts, out: cmd.ErrOrStderr(), every: 300 * time.Millisecond, patience: 30 * time.Second}
				return flags.run(cmd, c, client.TopologyChange{Leave: true}, d.run)
			})
		},
	}
	flags.addTo(cmd)
	return cmd
}

// departure decommissions a node, and tracks its progress until it has left.
type departure struct {
	db   *client.Client // a client of the leaving node
	addr string         // its address, as the user has given it
	opts client.Options // the options for clients of other members
	out  io.Writer

	every    time.Duration // the polling interval
	patience time.Duration // how long to wait for the node to exit, and for others to notice

	node   string
	others witnesses
	said   string    // the last message printed
	began  bool      // whether the node has been seen leaving
	handed time.Time // when the node first reported that it had drained, or zero
	stayed time.Time // since when it has been a member that is not leaving, or zero
	silent time.Time // when the node stopped responding, or zero while it responds

	rate   estimate.Estimator
	change string // the last description of the rebalance, without the time left
}

// run makes the node leave, and waits until it has.
func (d *departure) run(ctx context.Context) error {
	if state, err := d.db.Cluster(ctx); err == nil { // If the node is unreachable, begin reports that.
		d.remember(state) // A node with little data may exit before the first poll.
	}
	if err := d.begin(ctx); err != nil {
		return err
	}
	for {
		gone, err := d.poll(ctx)
		if gone {
			d.say(d.node + " has left")
		}
		if gone || err != nil {
			return err
		}
		if !sleep.For(ctx, d.every) {
			d.say(d.node + " continues to drain in the background")
			return ctx.Err()
		}
	}
}

// begin asks the node to leave, and retries while another rebalance is in progress.
func (d *departure) begin(ctx context.Context) error {
	for {
		node, err := d.db.Leave(ctx)
		if !errors.Is(err, client.ErrBusy) {
			d.node = node
			return err
		}
		d.say(waitingFor(err))
		if !sleep.For(ctx, d.every) {
			return ctx.Err()
		}
	}
}

// waitingFor returns the message that explains why the node cannot start leaving yet.
func waitingFor(err error) string {
	text := "waiting for another rebalance to finish"
	var p *client.Problem
	if errors.As(err, &p) && p.Detail != "" {
		text += ": " + p.Detail
	}
	return text
}

// sayProgress prints the state of the rebalance, unless only the estimated time left has changed.
func (d *departure) sayProgress(now time.Time, c *client.Change) {
	left := d.rate.Observe(now, float64(c.BytesMoved), float64(c.BytesToMove)).Left
	text := changing(c)
	if text == d.change {
		return
	}
	d.change = text
	if left > 0 && len(c.Reasons) == 0 {
		text += fmt.Sprintf(" (about %s left)", estimate.Rounded(left))
	}
	d.say(text)
}

// poll prints the node's progress, and reports whether it has left. Normally the node exits soon after it has
// drained, and the other members then notice. If that takes longer than d.patience, a drained node counts as
// having left anyway.
func (d *departure) poll(ctx context.Context) (bool, error) {
	state, err := d.db.Cluster(ctx)
	if err != nil {
		return d.pollOthers(ctx, err)
	}
	if launch.HasProblem(state, problemkind.StoreOpening) { // It lists no members, whether or not it has drained.
		return d.pollOthers(ctx, errors.New("it has restarted, and is opening its store"))
	}
	d.silent = time.Time{}
	d.remember(state)
	if state.Change != nil {
		d.sayProgress(time.Now(), state.Change)
	}
	if d.hasGivenUp(state) {
		return false, fmt.Errorf("%s has stopped leaving and remains a member: its log has the reason", d.node)
	}
	if d.handed.IsZero() && hasDrained(ctx, d.db, state, d.node) {
		d.handed = time.Now()
	}
	// A drained node that is no longer listed as leaving has been restarted.
	return !d.handed.IsZero() && (!isLeaving(state, d.node) || d.overdue(d.handed)), nil
}

// hasGivenUp reports whether the node is an ordinary member again, or still is after a long time. That happens if
// the rebalance is cancelled, or if another change comes first and the node's data no longer fits on the others.
func (d *departure) hasGivenUp(state *client.Cluster) bool {
	m := state.Member(d.node)
	stays := m != nil && m.Status == "alive" && m.Held > 0
	if !stays {
		d.began = d.began || isLeaving(state, d.node)
		d.stayed = time.Time{}
		return false
	}
	if d.stayed.IsZero() {
		d.stayed = time.Now()
	}
	return d.handed.IsZero() && (d.began || d.overdue(d.stayed))
}

// pollOthers asks the other members whether the node has left, once the node itself has stopped responding.
// silence is the error of the failed request to it.
func (d *departure) pollOthers(ctx context.Context, silence error) (bool, error) {
	if ctx.Err() != nil {
		return false, nil // The caller reports the cancellation.
	}
	if d.silent.IsZero() {
		d.silent = time.Now()
	}
	handed := !d.handed.IsZero()
	heard := false
	for _, addr := range d.others.addrs {
		state, drained := d.ask(ctx, addr)
		if state == nil {
			continue
		}
		heard = true
		if (handed || drained) && !isLeaving(state, d.node) {
			return true, nil
		}
	}
	switch {
	case handed:
		return !heard || d.overdue(d.handed), nil
	case d.overdue(d.silent):
		return false, fmt.Errorf("%s is not responding and may not have finished draining: run thunderdb status against another node: %w",
			d.node, silence)
	}
	return false, nil
}

// overdue reports whether more than d.patience has passed since began.
func (d *departure) overdue(began time.Time) bool { return time.Since(began) > d.patience }

// isOut reports whether the ring has settled without a node.
func isOut(state *client.Cluster, node string) bool {
	return state.Change == nil && lacksMember(state, node)
}

// lacksMember reports whether a node is out of the newest ring. It may still be draining.
func lacksMember(state *client.Cluster, node string) bool {
	m := state.Member(node)
	if m == nil {
		return true
	}
	return m.Partitions == 0 && (m.Status == "leaving" || m.Status == "down")
}

// hasDrained reports whether a node is out of the ring and the others have its data. state is the report of c.
func hasDrained(ctx context.Context, c *client.Client, state *client.Cluster, node string) bool {
	if state.Change == nil {
		return isOut(state, node)
	}
	if !lacksMember(state, node) || slices.Contains(state.Change.WaitingFor, node) {
		return false
	}
	// The rebalance is a later one if it starts from a ring without the node.
	read, err := c.Ring(ctx)
	if err != nil || read.Version >= state.Change.To {
		return false
	}
	return !slices.ContainsFunc(read.Members, func(m client.RingMember) bool { return m.Name == node })
}

// isLeaving reports whether the node's status is "leaving".
func isLeaving(state *client.Cluster, node string) bool {
	m := state.Member(node)
	return m != nil && m.Status == "leaving"
}

// ask returns the state of the cluster as another node sees it, and whether that confirms the drain. The state is nil
// if that node does not answer, is not in this cluster, or has an outdated ring.
func (d *departure) ask(ctx context.Context, addr string) (state *client.Cluster, drained bool) {
	c, err := connectToMember(d.opts, d.addr, addr)
	if err != nil {
		return nil, false
	}
	defer c.Close()
	state, err = c.Cluster(ctx)
	if err != nil || state.Name != d.others.cluster || state.RingVersion < d.others.ring {
		return nil, false
	}
	return state, hasDrained(ctx, c, state, d.node)
}

// witnesses are the members that can confirm a removal once the node has exited.
type witnesses struct {
	addrs   []string // Those that the node saw alive come first.
	cluster string
	ring    uint64 // It is the node's last ring version.
}

// remember takes the witnesses from the node's report. It keeps members that are not alive in it, because a busy
// node suspects healthy ones.
func (d *departure) remember(state *client.Cluster) {
	var alive, doubtful []string
	for _, m := range state.Members {
		if m.Name == d.node || m.HTTP == "" {
			continue
		}
		if m.Status == "alive" {
			alive = append(alive, m.HTTP)
		} else {
			doubtful = append(doubtful, m.HTTP)
		}
	}
	d.others = witnesses{addrs: append(alive, doubtful...), cluster: state.Name, ring: state.RingVersion}
}

// say prints a message, unless it repeats the previous one.
func (d *departure) say(text string) {
	if text == d.said {
		return
	}
	d.said = text
	// If the write fails, the exit code still reports the result.
	_, _ = fmt.Fprintln(d.out, text)
}

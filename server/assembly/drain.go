package assembly

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// The memory store loses its data when the process exits. So a node with Config.DrainOnShutdown first leaves the
// cluster, which moves its data to the other members. These are the rules:
//
//   - The node tries to drain for drainTimeout. It gives up at once if a member is down, or if its data does not fit
//     on the others.
//   - It then asks the members to vote on its exit; see [node.Node.RequestExit]. Until they agree, it keeps running,
//     keeps trying to drain, and logs what it waits for.
//   - While the cluster is split, a node that has keys keeps serving. It could restart on the other side, and a rolling
//     restart would then discard all of this side's keys.
//   - The operator can end the wait with a second signal, on which the thunderdb command exits.
//   - The node logs how much data it could not move.

const (
	drainTimeout = 15 * time.Second
	// drainPoll is how often the node checks whether draining can still succeed.
	drainPoll = 250 * time.Millisecond
	// reminderEvery is how often the node logs why it is still running.
	reminderEvery = 10 * time.Second
)

// drainable is the part of [node.Node] that draining uses.
type drainable interface {
	Leave(ctx context.Context, opts node.ChangeOptions) error
	Left() <-chan struct{}
	RequestExit(ctx context.Context) error
	Status(ctx context.Context) (node.Status, error)
	Stats() kv.Stats
}

// These are reasons for stopping before the node has left.
var (
	errNoMajority   = errors.New("a majority of the members is down")
	errDrainTimeout = errors.New("draining timed out")
)

// drainBeforeShutdown makes the node leave the cluster, if its configuration asks for that. It gives up when ctx is canceled.
func (p *Process) drainBeforeShutdown(ctx context.Context) {
	if !p.cfg.DrainOnShutdown {
		return
	}
	// A node that does not serve starts no drain, but it may be in the middle of one.
	if p.Node.Serves() != nil && p.Node.RequestExit(ctx) == nil {
		return
	}
	p.outlastSplit(ctx)
	p.Node.Stopping() // New clients should go elsewhere already.
	drain(ctx, p.Node, p.cfg.Logger)
}

// outlastSplit blocks while the node may have keys and knows of a split, or until ctx is canceled.
func (p *Process) outlastSplit(ctx context.Context) {
	var logged time.Time
	for {
		splits := p.pool.View().Network().Splits
		if len(splits) == 0 || p.hasNoKeys() {
			return
		}
		if time.Since(logged) >= reminderEvery {
			what, do := splits[0].Describe()
			p.cfg.Logger.Warn("shutdown delayed: the other cluster lacks this node's data; send a second signal to exit anyway", "reason", what, "advice", do)
			logged = time.Now()
		}
		if !sleep.For(ctx, drainPoll) {
			return
		}
	}
}

// hasNoKeys reports whether the store is known to have no keys. One that cannot count them always reports 0.
func (p *Process) hasNoKeys() bool {
	_, counts := p.store.(kv.Counter)
	return counts && p.Node.Stats().Keys == 0
}

// drain makes a node leave, and logs the outcome.
func drain(ctx context.Context, n drainable, logger hclog.Logger) {
	held := n.Stats()
	logger.Info("draining before shutdown, because the store is not durable", "keys", held.Keys, "bytes", held.Bytes)
	err := leave(ctx, n, logger)
	switch {
	case err == nil:
		logger.Info("drained and left the cluster")
	case errors.Is(err, node.ErrLastMember):
		logger.Warn("the last member is shutting down with the only copy of the data; if its store is in memory, the data is lost", "keys", held.Keys, "bytes", held.Bytes)
	default:
		logger.Warn("shutting down before draining finished", append(remainingData(n), "error", err)...)
	}
}

// leave returns when the node has left, or when it cannot leave and the cluster does not need its data.
func leave(ctx context.Context, n drainable, logger hclog.Logger) error {
	tick := time.NewTicker(drainPoll)
	defer tick.Stop()
	began := time.Now()
	var loggedBusy, loggedNeeded time.Time
	for {
		// The request is repeated, because the other members may leave first.
		err := requestLeave(ctx, n)
		if errors.Is(err, node.ErrBusy) {
			if time.Since(loggedBusy) >= reminderEvery {
				logger.Info("waiting for the current rebalance to finish before draining", "reason", err)
				loggedBusy = time.Now()
			}
			err = nil
		}
		if err == nil && time.Since(began) >= drainTimeout {
			err = errDrainTimeout
		}
		if err != nil {
			needed := n.RequestExit(ctx)
			if needed == nil {
				return err
			}
			if time.Since(loggedNeeded) >= reminderEvery {
				logger.Warn("shutdown delayed: too few other nodes hold this node's data; send a second signal to exit anyway",
					"reason", needed, "drain", err)
				loggedNeeded = time.Now()
			}
		}
		select {
		case <-n.Left():
			return nil
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// requestLeave asks a node to leave. It returns node.ErrBusy if the node has to wait for another rebalance. Any other
// error says why the node cannot leave.
func requestLeave(ctx context.Context, n drainable) error {
	if !majorityUp(ctx, n) {
		return errNoMajority
	}
	return n.Leave(ctx, node.ChangeOptions{})
}

// majorityUp reports whether more than half of the members that hold partitions are up. A leaving node counts as up.
func majorityUp(ctx context.Context, n drainable) bool {
	status, err := n.Status(ctx)
	if err != nil {
		return false
	}
	var up, all int
	for i := range status.Members {
		member := &status.Members[i]
		if member.Partitions == 0 {
			continue
		}
		all++
		if member.Status != "down" {
			up++
		}
	}
	return 2*up > all
}

// remainingData returns the key-value pairs for a log message about the data that a node has not moved.
func remainingData(n drainable) []any {
	held := n.Stats()
	args := []any{"keys_held", held.Keys, "bytes_held", held.Bytes}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	status, err := n.Status(ctx)
	if err != nil || status.Change == nil {
		return args
	}
	change := status.Change
	return append(args, "bytes_to_move", change.BytesToMove, "bytes_moved", change.BytesMoved, "waiting_for", change.WaitingFor)
}

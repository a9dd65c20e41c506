package server

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// What a node in memory holds is gone with its process. When that is asked to
// end, the node first leaves the cluster, which hands over what it holds:
//
//   - where the others have enough copies of everything, departTimeout bounds it, and
//     it is not tried where nobody could decide on it;
//   - where they have not, for they are being filled or are down, the process goes on
//     until they have, and says whom it waits for;
//   - while the cluster is split, a node that has keys keeps serving, because it could restart on the
//     other side, and a rolling restart would then discard all of this side's keys;
//   - whoever sends a second signal ends it at once;
//   - what could not be handed over is said.

const (
	departTimeout = 15 * time.Second
	// departPoll is how often is looked whether it makes sense to go on.
	departPoll = 250 * time.Millisecond
	// neededEvery is how often a node says that it is needed.
	neededEvery = 10 * time.Second
)

// departing is what a node that leaves is asked for.
type departing interface {
	Leave(ctx context.Context) error
	Left() <-chan struct{}
	Needed() error
	Status(ctx context.Context) (node.Status, error)
	Stats() kv.Stats
}

// Why a node ends without having left.
var (
	errNoMajority = errors.New("a majority of the members is down")
	errSlow       = errors.New("draining timed out")
)

// leaveFirst makes a node in memory leave before it ends. ctx ends when a part of the node
// has ended.
func (i *instance) leaveFirst(ctx context.Context) {
	if i.Store.outlives() || i.Store.Discard || i.node.Serves() != nil {
		return
	}
	i.outlastSplit(ctx)
	i.node.Stopping() // new clients should go elsewhere already
	depart(ctx, i.node, i.Logger)
}

// outlastSplit blocks while the node has keys and knows of a split, or until ctx is cancelled.
func (i *instance) outlastSplit(ctx context.Context) {
	var logged time.Time
	for {
		splits := i.pool.View().Network().Splits
		if len(splits) == 0 || i.node.Stats().Keys == 0 {
			return
		}
		if time.Since(logged) >= neededEvery {
			what, do := splits[0].Describe()
			i.Logger.Warn("shutdown delayed: the other cluster lacks this node's data; send a second signal to exit anyway", "reason", what, "advice", do)
			logged = time.Now()
		}
		if !sleep.For(ctx, departPoll) {
			return
		}
	}
}

// depart makes a node leave, and logs what came of it. ctx ends it early.
func depart(ctx context.Context, n departing, logger hclog.Logger) {
	held := n.Stats()
	logger.Info("draining before shutdown, because the memory store is not persistent", "keys", held.Keys, "bytes", held.Bytes)
	err := leave(ctx, n, logger)
	switch {
	case err == nil:
		logger.Info("drained and left the cluster")
	case errors.Is(err, node.ErrLastMember):
		logger.Warn("the last member is shutting down; its in-memory data is lost", "keys", held.Keys, "bytes", held.Bytes)
	default:
		logger.Warn("shutting down before draining finished", append(rest(n), "error", err)...)
	}
}

// leave makes a node leave, and waits until it has, or cannot and is not needed.
func leave(ctx context.Context, n departing, logger hclog.Logger) error {
	tick := time.NewTicker(departPoll)
	defer tick.Stop()
	began, said, told := time.Now(), time.Time{}, time.Time{}
	for {
		err := leaving(ctx, n)
		if errors.Is(err, node.ErrBusy) {
			if time.Since(told) >= neededEvery {
				logger.Info("waiting for the current rebalance to finish before draining", "reason", err)
				told = time.Now()
			}
			err = nil
		}
		if err == nil && time.Since(began) >= departTimeout {
			err = errSlow
		}
		if err != nil {
			needed := n.Needed()
			if needed == nil {
				return err
			}
			if time.Since(said) >= neededEvery {
				logger.Warn("shutdown delayed: too few other nodes hold this node's data; send a second signal to exit anyway", "reason", needed)
				said = time.Now()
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

// leaving has a node leave, which is said again and again: the others may leave first,
// and it be alone. The error is node.ErrBusy while it has to wait for that, and else why it
// makes no sense to.
func leaving(ctx context.Context, n departing) error {
	if !majorityUp(ctx, n) {
		return errNoMajority
	}
	return n.Leave(ctx)
}

// majorityUp reports whether more than half of those that have partitions are
// up, which includes a node that leaves.
func majorityUp(ctx context.Context, n departing) bool {
	state, err := n.Status(ctx)
	if err != nil {
		return false
	}
	up, all := 0, 0
	for i := range state.Members {
		if state.Members[i].Partitions == 0 {
			continue
		}
		all++
		if state.Members[i].Status != "down" {
			up++
		}
	}
	return 2*up > all
}

// rest returns what a node that ends has not handed over, for a log.
func rest(n departing) []any {
	held := n.Stats()
	args := []any{"keys_held", held.Keys, "bytes_held", held.Bytes}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if state, err := n.Status(ctx); err == nil && state.Change != nil {
		c := state.Change
		args = append(args, "bytes_to_move", c.BytesToMove, "bytes_moved", c.BytesMoved, "waiting_for", c.WaitingFor)
	}
	return args
}

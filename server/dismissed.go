package server

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// A node whose join was cancelled exits, and joins again when it is started. Compose and Kubernetes would start it at
// once, so there the process stays idle instead. Nothing is saved: a restart is the way to join again.

var errDismissed = fmt.Errorf("%w: its join was cancelled", node.ErrNotReady)

// stayIdle closes the instance, and then only tells clients that the join was cancelled, until ctx ends.
func (i *instance) stayIdle(ctx context.Context) error {
	next := i.sameAddresses()
	next.previous = &predecessor{}
	i.close()
	i.store = nil
	idle, err := nextInstance(ctx, next)
	if err != nil {
		return err
	}
	defer idle.close()
	// To the members, this node has exited.
	idle.pool.Close()
	_ = idle.peer.Close()

	advice := remedy.Advise("%v. To join again, restart it.", remedy.Stop(i.Name))
	problem := health.Problem{
		Kind: problemkind.JoinCancelled, State: health.Down, Node: i.Name,
		What:   fmt.Sprintf("the join of %s was cancelled, so it is idle and in no cluster", i.Name),
		Advice: advice, Do: advice.Render(remedy.Deployment(i.Deployment)),
	}
	i.Logger.Warn("the join was cancelled; this process stays idle, because a restart would join again", "advice", problem.Do)
	backend := dismissed{unavailable: unavailable{name: i.Name, err: errDismissed}, problem: problem}
	return idle.answerWhile(ctx, backend, func() error {
		<-ctx.Done()
		return nil
	})
}

// dismissed is the backend of a node whose join was cancelled.
type dismissed struct {
	unavailable
	problem health.Problem
}

// Status says why the node is idle.
func (d dismissed) Status(context.Context) (node.Status, error) {
	return node.Status{State: health.Down, Problems: []health.Problem{d.problem}}, nil
}

// Started succeeds, so that no health check restarts the node.
func (dismissed) Started() error { return nil }

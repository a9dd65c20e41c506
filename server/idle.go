package server

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// A node that is out of its cluster exits, and joins again when it is started. Compose and Kubernetes would start it at
// once, so there the process may stay idle instead. Nothing is saved: a restart is the way to join again, and a
// StatefulSet that grows again can reuse the volume.

// idleReason is why a process runs no node.
type idleReason struct {
	kind  string // It is a constant of package problemkind.
	event string
}

// reasonToIdle reports whether the process stays idle now that its node is out of the cluster, and why.
func (i *instance) reasonToIdle() (idleReason, bool) {
	deployment := remedy.Deployment(i.Deployment)
	if i.process.JoinWasCancelled() {
		reason := idleReason{kind: problemkind.JoinCancelled, event: "the join of " + i.Name + " was cancelled"}
		return reason, deployment.RestartsAfterExit(i.Name)
	}
	// Before a leave, the operator can turn off the restart policy of a container, but not that of a StatefulSet.
	return idleReason{kind: problemkind.NodeLeft, event: i.Name + " has left"}, deployment == remedy.Kubernetes
}

// stayIdle closes the instance, and then only tells clients the reason, until ctx ends.
func (i *instance) stayIdle(ctx context.Context, reason idleReason) error {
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
		Kind: reason.kind, State: health.Down, Node: i.Name,
		What:   reason.event + ", so it is idle and in no cluster",
		Advice: advice, Do: advice.Render(remedy.Deployment(i.Deployment)),
	}
	i.Logger.Warn("this process stays idle, because a restart would join again", "reason", reason.event, "advice", problem.Do)
	notReady := fmt.Errorf("%w: %s", node.ErrNotReady, reason.event)
	backend := idleBackend{unavailable: unavailable{name: i.Name, err: notReady}, problem: problem}
	return idle.answerWhile(ctx, backend, func() error {
		<-ctx.Done()
		return nil
	})
}

// idleBackend answers the clients of an idle process.
type idleBackend struct {
	unavailable
	problem health.Problem
}

// Status says why the node is idle.
func (b idleBackend) Status(context.Context) (node.Status, error) {
	return node.Status{State: health.Down, Problems: []health.Problem{b.problem}}, nil
}

// Started succeeds, so that no health check restarts the node.
func (idleBackend) Started() error { return nil }

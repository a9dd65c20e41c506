package nodetest

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	cancelFault = "cancelled change"
	stuckFault  = "stuck change"
)

func fillsStore(fault string) bool {
	return fault == "full store" || fault == stuckFault || fault == fullStopFault
}

// startChange asks for a topology change, and waits a moment for it to begin.
func (n *nemesis) startChange(victim string) {
	oneOf(n.dice, n.join, n.leave, n.changeReplicas, n.changeLayout)(victim)
	n.awaitChange(victim)
}

// awaitChange waits a moment for a node to learn of a topology change.
func (n *nemesis) awaitChange(victim string) {
	for end := time.Now().Add(time.Second); time.Now().Before(end) && n.Node(victim).NextRing() == nil; {
		n.Pass(2 * time.Millisecond)
	}
}

// cancelChange cancels a change at about the time when its last member syncs.
func (n *nemesis) cancelChange(victim string) repair {
	n.startChange(victim)
	n.Pass(within(n.dice, oneOf(n.dice, 5*time.Millisecond, 20*n.opts.Transit.Delay, 300*time.Millisecond)))
	n.cancel(victim)
	return repair{}
}

func (n *nemesis) cancel(through string) {
	n.command(through, "cancel the rebalance", func(ctx context.Context, l *life) error {
		_, err := l.node.CancelRebalance(ctx)
		return err
	})
}

// starveChange fills the store of a member as a change begins. The change is then cancelled, or a new node supersedes it.
func (n *nemesis) starveChange(victim string) repair {
	const untilSuperseded = 12 * time.Second
	through := oneOf(n.dice, n.healthy()...)
	n.startChange(through)
	n.FailStore(victim, oneOf(n.dice, kv.ErrFull, errOnlyHeadroom))
	if n.dice.IntN(3) == 0 {
		n.join("")
		n.operator.pass(untilSuperseded)
	} else {
		n.Pass(within(n.dice, time.Second))
		n.cancel(through)
	}
	return repair{do: func() { n.FailStore(victim, nil) }, advised: true}
}

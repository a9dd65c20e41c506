package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/peer"
)

// publishTimeout is how long other nodes have to take a small message.
const publishTimeout = 2 * time.Second

// Publish gives messages, each a kv.Publish, to who subscribes to their channels: at this node, and
// at all others that are up. It returns for each how many got it. Subscribers get those of one
// call, and of one call after the other, in their order.
//
// A message is sent once. Whoever subscribes at a node that is not reached, or does not take it in
// time, does not get it, and is not counted.
func (n *Node) Publish(ctx context.Context, messages []kv.Op) []int {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(publishTimeout)+timelimit.ForTransfer(coordinator.BytesOf(messages)))
	defer cancel()
	others := n.peers.Clients()
	calls := make([]peer.Call, 1+len(others))
	var sending sync.WaitGroup
	for i := range calls {
		calls[i] = peer.Call{Lane: peer.Messages, Ops: messages, Results: make([]kv.Result, len(messages))}
		if i < len(others) {
			sending.Go(func() {
				if others[i].Do(ctx, &calls[i]) != nil {
					clear(calls[i].Results)
				}
			})
		}
	}
	n.deliver(ctx, &calls[len(others)])
	sending.Wait()
	receivers := make([]int, len(messages))
	for _, call := range calls {
		for i := range messages {
			receivers[i] += call.Results[i].Receipt.Answered
		}
	}
	return receivers
}

// deliver passes messages to this node's subscribers or to its transaction layer.
func (n *Node) deliver(ctx context.Context, call *peer.Call) {
	for i := range call.Ops {
		switch op, r := &call.Ops[i], &call.Results[i]; {
		case op.Verb == kv.Publish && op.ContentType != "":
			if n.notifier != nil {
				n.notifier.Receive(op)
			}
		case op.Verb == kv.Publish:
			r.Receipt.Answered = n.cfg.Deliver(op)
		case op.Verb != kv.Message:
			*r = kv.Result{Err: n.self.Unsupported(fmt.Sprintf("message %d", op.Verb))}
		case n.layer == nil:
			*r = kv.Result{Err: n.self.Unsupported("transactions")}
		default:
			answer, err := n.layer.Receive(ctx, op.Value)
			*r = kv.Result{Entry: kv.Entry{Value: answer}, Err: err}
		}
	}
}

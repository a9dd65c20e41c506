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

// publishTimeout is how long Publish waits for other nodes. Large messages get additional time.
const publishTimeout = 2 * time.Second

// Publish delivers Pub/Sub messages, each a [kv.Publish] operation, to their channels' subscribers on all nodes
// that are up. It returns the number of subscribers that received each message. Messages arrive in order, both
// within one call and across consecutive calls.
//
// Delivery is at most once. Subscribers on a node that is unreachable or too slow are not counted, and may miss
// the message.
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

package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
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
			receivers[i] += opkind.Receivers(&call.Results[i])
		}
	}
	return receivers
}

// deliver passes messages to this node's subscribers or to its transaction layer.
func (n *Node) deliver(ctx context.Context, call *peer.Call) {
	for i := range call.Ops {
		op := &call.Ops[i]
		r := &call.Results[i]
		switch {
		case pubqueue.HasID(op) && n.publications != nil:
			opkind.SetReceivers(r, n.publications.DeliverOnce(op, n.deliverMessage))
		case op.Verb == pubqueue.GetReceipt && n.publications != nil:
			r.Entry.Value = n.publications.Receipt(ctx, op.Version)
		case op.Verb == kv.Publish:
			opkind.SetReceivers(r, n.deliverMessage(op))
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

// deliverMessage returns the number of subscribers that have received a message. It is 0 for an internal message.
func (n *Node) deliverMessage(op *kv.Op) int {
	if opkind.IsClientMessage(op) {
		return n.cfg.Deliver(op)
	}
	if n.notifier != nil {
		n.notifier.Receive(op)
	}
	return 0
}

// receiptChannel keeps the wait for a receipt from delaying transactions, which use the low channels.
const receiptChannel = 255

// queueNode implements pubqueue.Node.
type queueNode struct{ n *Node }

func (q queueNode) Up() []string {
	nodes := q.n.pool.View().Nodes()
	names := append(make([]string, 0, len(nodes)), q.n.cfg.Name)
	for i := range nodes {
		if other := &nodes[i]; other.Name != q.n.cfg.Name && other.Status != membership.Down {
			names = append(names, other.Name)
		}
	}
	return names
}

func (q queueNode) Call(ctx context.Context, name string, ops []kv.Op, results []kv.Result) error {
	call := &peer.Call{Lane: peer.Messages, Ops: ops, Results: results}
	if name == q.n.cfg.Name {
		q.n.deliver(ctx, call)
		return nil
	}
	client, err := q.n.peers.Client(name)
	if err != nil {
		return err
	}
	if len(ops) > 0 && ops[0].Verb == pubqueue.GetReceipt {
		call.Lane = peer.Transactions
		call.Channel = receiptChannel
		return client.DoWhileResponsive(ctx, call) // The client's node takes over from a sender that hangs.
	}
	return client.Do(ctx, call)
}

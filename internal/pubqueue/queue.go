// Package pubqueue delivers the Pub/Sub messages of transactions in commit order, and at most once.
//
// The node that commits a transaction queues its messages for every node (queue.go). The client's node asks it for a
// receipt (receipt.go), and publishes the messages again if some node may lack them. Each node delivers only the
// first copy (duplicates.go). docs/design/pubsub.md lists the failure cases.
package pubqueue

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// These verbs are part of the peer protocol.
const (
	// QueuedPublish is a kv.Publish that comes from a queue.
	QueuedPublish kv.Verb = 13
	// GetReceipt asks for the receipt of the publication whose first message has the operation's Version.
	GetReceipt kv.Verb = 14
)

const (
	// sendTimeout is how long a node has to take a publication. A large one gets additional time.
	sendTimeout = 1500 * time.Millisecond
	// callMessages limits the messages of one call.
	callMessages = 256
	// messageOverhead is the memory of a queued message, besides its channel and its text.
	messageOverhead = 256
)

// Node connects a queue to the nodes of the cluster, including its own.
type Node interface {
	// Up returns the names of the nodes that are up.
	Up() []string
	// Call performs operations with one verb on one of them. After an error, the results must be ignored.
	Call(ctx context.Context, name string, ops []kv.Op, results []kv.Result) error
}

// ID identifies a publication. It is zero if no node has queued the messages.
type ID struct {
	// Sender is the name of the node that queues the messages.
	Sender string
	// First is the ID of the first message. Its Node stands for the sender's process, and its Time counts messages.
	First kv.Version
}

// Publication is the messages of one transaction. Each is a kv.Publish.
type Publication struct {
	ID       ID
	Messages []kv.Op
}

// HasID reports whether the node that commits the transaction sends its messages, unless its request has OnlyEvents.
func (p Publication) HasID() bool { return p.ID.Sender != "" }

// OnlyEvents reports whether there are no messages but keyspace events.
func OnlyEvents(messages []kv.Op) bool {
	return !slices.ContainsFunc(messages, func(m kv.Op) bool { return opkind.IsClientMessage(&m) })
}

// Numbered returns the messages of publications, each with its own ID as its Version.
func Numbered(publications ...Publication) (messages []kv.Op) {
	for _, p := range publications {
		for i, m := range p.Messages {
			m.Version = kv.Version{Node: p.ID.First.Node, Time: p.ID.First.Time + uint64(i)}
			messages = append(messages, m)
		}
	}
	return messages
}

// HasID reports whether an operation is a message from [Numbered], which must pass through [Queue.DeliverOnce].
func HasID(op *kv.Op) bool {
	return op.Verb == QueuedPublish || (op.Verb == kv.Publish && !op.Version.IsZero())
}

// Size returns the memory that messages take in a queue.
func Size(messages []kv.Op) (size int) {
	for i := range messages {
		size += messageOverhead + len(messages[i].Key) + len(messages[i].Value)
	}
	return size
}

// Queue is one node's part in the delivery. It is safe for concurrent use.
type Queue struct {
	// Node and Memory must be set before the first transaction.
	Node   Node
	Memory *work.Pool

	name      string
	process   uint64
	numbered  atomic.Uint64 // counts the messages that have got an ID
	delivered duplicateFilter

	mu sync.Mutex // guards the fields below, and the progress of all deliveries
	// waiting has the queue of each node. A node is present while a goroutine is sending to it.
	waiting    map[string][]*delivery
	unreported deliveries
}

// delivery is a publication on its way to all nodes.
type delivery struct {
	messages []kv.Op
	lease    *work.Lease
	deadline time.Time
	done     chan struct{} // closed when no node is left

	nodesLeft int
	reached   nodeSet
	receivers []int // of each message
}

// New returns the queue of the node with a name.
func New(name string) *Queue {
	return &Queue{
		name:      name,
		process:   rand.Uint64(),
		delivered: duplicateFilter{young: map[kv.Version]bool{}, forgotten: map[source]uint64{}},
		waiting:   map[string][]*delivery{},
	}
}

// NewID returns the ID for a number of messages. It may stay unused.
func (q *Queue) NewID(messages int) ID {
	last := q.numbered.Add(uint64(messages))
	return ID{Sender: q.name, First: kv.Version{Node: q.process, Time: last - uint64(messages) + 1}}
}

// Send queues copies of committed publications for all nodes. It does not block.
func (q *Queue) Send(publications ...Publication) {
	nodes := q.Node.Up()
	added := make([]*delivery, len(publications))
	for i, p := range publications {
		added[i] = q.newDelivery(p, len(nodes))
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, p := range publications {
		q.unreported.add(p.ID.First, added[i])
	}
	for _, name := range nodes {
		queue, sending := q.waiting[name]
		q.waiting[name] = append(queue, added...)
		if !sending {
			go q.flush(name)
		}
	}
}

func (q *Queue) newDelivery(p Publication, nodes int) *delivery {
	messages := Numbered(p)
	for i := range messages {
		m := &messages[i]
		m.Verb = QueuedPublish
		m.Key = bytes.Clone(m.Key)
		m.Value = bytes.Clone(m.Value)
	}
	size := Size(messages)
	return &delivery{
		messages:  messages,
		lease:     q.Memory.Force(size),
		deadline:  time.Now().Add(timelimit.Of(sendTimeout) + timelimit.ForTransfer(size)),
		done:      make(chan struct{}),
		nodesLeft: nodes,
		receivers: make([]int, len(messages)),
	}
}

// flush sends until a node's queue is empty.
func (q *Queue) flush(name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting[name]) > 0 {
		batch := q.waiting[name]
		q.waiting[name] = nil
		q.mu.Unlock()
		receivers := q.transmit(name, batch)
		q.mu.Lock()
		for _, d := range batch {
			confirmed := min(len(d.messages), len(receivers))
			d.record(name, receivers[:confirmed])
			receivers = receivers[confirmed:]
		}
	}
	delete(q.waiting, name)
}

// transmit returns the number of receivers of each message that a node confirms. It stops at the first failure,
// because a connection's later messages would overtake those that its own node must publish again.
func (q *Queue) transmit(name string, batch []*delivery) (receivers []int) {
	latest := slices.MaxFunc(batch, func(a, b *delivery) int { return a.deadline.Compare(b.deadline) })
	ctx, cancel := context.WithDeadline(context.Background(), latest.deadline)
	defer cancel()
	messages := slices.Clip(batch[0].messages)
	for _, d := range batch[1:] {
		messages = append(messages, d.messages...)
	}
	for part := range slices.Chunk(messages, callMessages) {
		results := make([]kv.Result, len(part))
		err := q.Node.Call(ctx, name, part, results)
		for i := range results {
			if cmp.Or(err, results[i].Err) != nil {
				return receivers
			}
			receivers = append(receivers, opkind.Receivers(&results[i]))
		}
	}
	return receivers
}

// record notes that nothing more goes to a node, which has confirmed the receivers of the first messages.
func (d *delivery) record(name string, receivers []int) {
	for i, count := range receivers {
		d.receivers[i] += count
	}
	if len(receivers) == len(d.messages) {
		d.reached.add(name)
	}
	d.nodesLeft--
	if d.nodesLeft == 0 {
		d.messages = nil
		d.lease.Release()
		close(d.done)
	}
}

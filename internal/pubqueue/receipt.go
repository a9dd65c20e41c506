package pubqueue

import (
	"cmp"
	"context"
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/kv"
)

// keepReceipts is how long a receipt is kept at least, if nobody asks for it.
const keepReceipts = 30 * time.Second

// nodeSet is the sum of the hashes of some nodes' names. The hash is part of the peer protocol.
type nodeSet uint64

func (s *nodeSet) add(name string) { *s += nodeSet(xxhash.Sum64String(name)) }

// Await waits for the sender of the publications of one request. It returns the number of receivers of each
// message so far, and whether every node that is up has taken all of them.
func (q *Queue) Await(ctx context.Context, publications []Publication) (receivers []int, complete bool) {
	var ops []kv.Op
	for _, p := range publications {
		ops = append(ops, kv.Op{Verb: GetReceipt, Entry: kv.Entry{Version: p.ID.First}})
	}
	results := make([]kv.Result, len(ops))
	if q.Node.Call(ctx, publications[0].ID.Sender, ops, results) != nil {
		clear(results)
	}
	var up nodeSet
	for _, name := range q.Node.Up() {
		up.add(name)
	}
	complete = true
	for i, p := range publications {
		receipt := wire.Reader{Rest: results[i].Entry.Value} // An empty one reads as zeros.
		if nodeSet(receipt.Uint64()) != up {
			complete = false
		}
		for range p.Messages {
			receivers = append(receivers, int(receipt.Uvarint()))
		}
	}
	return receivers, complete
}

// Receipt answers GetReceipt once the delivery has ended or is overdue. The answer has the nodes that have taken the
// publication, and the number of receivers of each message. It is empty for an unknown publication.
func (q *Queue) Receipt(ctx context.Context, first kv.Version) []byte {
	q.mu.Lock()
	d := q.unreported.take(first)
	q.mu.Unlock()
	if d == nil {
		return nil
	}
	select {
	case <-d.done:
	case <-time.After(time.Until(d.deadline)):
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	receipt := binary.BigEndian.AppendUint64(nil, uint64(d.reached))
	for _, count := range d.receivers {
		receipt = binary.AppendUvarint(receipt, uint64(count))
	}
	return receipt
}

// deliveries holds deliveries by their first IDs, in two generations.
type deliveries struct {
	young, old map[kv.Version]*delivery
	rotated    time.Time
}

func (ds *deliveries) add(first kv.Version, d *delivery) {
	if time.Since(ds.rotated) > keepReceipts {
		ds.old = ds.young
		ds.young = map[kv.Version]*delivery{}
		ds.rotated = time.Now()
	}
	ds.young[first] = d
}

// take removes and returns a delivery, or returns nil.
func (ds *deliveries) take(first kv.Version) *delivery {
	d := cmp.Or(ds.young[first], ds.old[first])
	delete(ds.young, first)
	delete(ds.old, first)
	return d
}

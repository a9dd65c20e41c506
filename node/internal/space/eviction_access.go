package space

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// A read asks only a majority, so the other replicas would evict the hottest keys. They get the
// same reads a moment later, in batches and without values. This is best effort.
const (
	accessDelay   = 5 * time.Millisecond
	accessTimeout = time.Second
	maxAccesses   = 4096 // queued per member
)

// accessQueues holds the reads to repeat, by storage ID. A queue exists while its sender runs.
type accessQueues struct {
	mu     sync.Mutex // guards queued
	queued map[uint64][]kv.Op
}

// add queues a read, and reports whether the caller has to start a sender.
func (q *accessQueues) add(to uint64, key []byte) (first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.queued == nil {
		q.queued = map[uint64][]kv.Op{}
	}
	ops, sending := q.queued[to]
	if len(ops) < maxAccesses {
		q.queued[to] = append(ops, opkind.NewRead(bytes.Clone(key), false))
	}
	return !sending
}

// take empties a queue. The sender must exit if it gets nothing.
func (q *accessQueues) take(to uint64) []kv.Op {
	q.mu.Lock()
	defer q.mu.Unlock()
	ops := q.queued[to]
	q.queued[to] = nil
	if len(ops) == 0 {
		delete(q.queued, to)
	}
	return ops
}

// Touch records an access to a key of which this node is the only replica.
func (c *Evictor) Touch(key []byte) {
	if c.Cache != nil {
		c.Cache.Touch(key)
	}
}

// ShareAccess repeats a read on the replicas that have not answered it.
func (c *Evictor) ShareAccess(key []byte, to *topology.ReplicaPlan, answers []quorum.Answer) {
	if c.Cache == nil || c.Cache.Policy() == evict.VolatileTTL {
		return
	}
	for at, m := range to.Members {
		if !HasAnswered(answers, at) && c.accesses.add(m.Storage, key) {
			c.Self.Background.Go(func() { c.sendAccesses(m) })
		}
	}
}

func (c *Evictor) sendAccesses(to *ring.Member) {
	for {
		time.Sleep(accessDelay)
		ops := c.accesses.take(to.Storage)
		s := c.Self.Keeper.State()
		if len(ops) == 0 {
			return
		}
		call := peer.Call{Lane: peer.ReplicaReads, Ring: s.Version(), Read: s.Read.Version(), Ops: ops, Results: make([]kv.Result, len(ops))}
		ctx, cancel := context.WithTimeout(context.Background(), accessTimeout)
		_ = c.Send(ctx, to, &call) // a lost access only makes eviction less accurate
		cancel()
	}
}

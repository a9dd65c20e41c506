package redisapi

import (
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

const (
	errCrossSlot = resp.Error("CROSSSLOT Keys in request don't hash to the same slot")
	errReadOnly  = resp.Error("READONLY You can't write against a read only replica.")
)

// slotRouter decides which commands of a Redis Cluster client are redirected or rejected because of their hash slots.
type slotRouter struct {
	c        *conn
	readOnly bool // The client has sent READONLY.
	loop     redirectLoop
	reload   reloadPrompt
}

// keySlot finds the common slot of some commands.
type keySlot struct {
	slot    int
	hasKey  bool
	crossed bool // The keys are in several slots.
}

func (k *keySlot) addKey(key []byte) {
	slot := keyhash.Slot(string(key))
	if k.hasKey && slot != k.slot {
		k.crossed = true
	}
	k.slot = slot
	k.hasKey = true
}

func (k *keySlot) add(r *row, args [][]byte) {
	for key := range r.routingKeys().Of(args) {
		k.addKey(key)
	}
	if r.data == nil {
		return
	}
	if _, destination := r.data.SortKeys(args); destination != nil {
		k.addKey(destination)
	}
}

// route returns the error that replaces a valid command on a cluster port, or nil.
func (sr *slotRouter) route(r *row, args [][]byte) error {
	switch {
	case strings.HasPrefix(r.Name, "sentinel|"):
		return resp.Error("ERR SENTINEL is not available on a port for Redis Cluster clients")
	case r.Name == "sunsubscribe": // A subscription outlives a failover.
		return nil
	}
	var keys keySlot
	keys.add(r, args)
	if keys.crossed {
		return errCrossSlot
	}
	m := sr.c.s.shardMap.Current()
	if keys.hasKey && len(m.Shards) > 0 {
		if shard := m.ShardOf(keys.slot); shard.Confirmed && !sr.serves(m, shard, r) {
			host, port := endpoint(sr.redirectTarget(shard, keys.slot))
			return resp.Error(fmt.Sprintf("MOVED %d %s:%d", keys.slot, host, port))
		}
	}
	sr.loop = redirectLoop{}
	switch {
	case r.data != nil:
		return r.data.CheckInCluster(args)
	case r.script != nil:
		return sr.limitScripts()
	}
	return nil
}

// maxRepeats is how many redirections of one slot in a row show that a client does not follow them.
const maxRepeats = 100

// redirectLoop counts a connection's consecutive redirections of one slot.
type redirectLoop struct{ slot, repeats int }

// redirectTarget returns the address for MOVED, which is normally the master's. phpredis never reconnects to a master
// that has failed, and keeps asking another instead. It recovers when it is sent to a replica.
func (sr *slotRouter) redirectTarget(shard *discovery.Shard, slot int) string {
	loop := &sr.loop
	if loop.slot != slot {
		*loop = redirectLoop{slot: slot}
	}
	if sr.c.exchange.commands == 1 { // The rest of a pipeline was sent before the client knew.
		loop.repeats++
	}
	hasReplica := len(shard.Replicas) > 0 && shard.Replicas[0].Serving
	if loop.repeats <= maxRepeats || !hasReplica {
		return shard.Master.Addr
	}
	loop.repeats = 0
	return shard.Replicas[0].Addr
}

// serves reports whether the connection's port is the right one for a command on a shard.
func (sr *slotRouter) serves(m *discovery.ShardMap, shard *discovery.Shard, r *row) bool {
	if shard.Slots != m.Slots[sr.c.port.inShard()] {
		return false
	}
	replicaRead := sr.readOnly && r.flags&write == 0
	return m.AcceptsWrites(sr.c.port.inShard()) || replicaRead || r.Name == "ssubscribe"
}

// limitScripts makes the session's scripts list only the port's slots.
func (sr *slotRouter) limitScripts() error {
	if sr.c.shard.lastSlots().IsZero() {
		if _, err := sr.c.shard.awaitMap(); err != nil {
			return err
		}
	}
	sr.c.session.Slots = sr.c.shard.lastSlots()
	return nil
}

// queueCrossesSlots reports whether the port rejects a transaction because of its keys.
func (sr *slotRouter) queueCrossesSlots(q *commandQueue) bool {
	if !sr.c.port.isCluster() {
		return false
	}
	var keys keySlot
	for i, r := range q.rows {
		keys.add(r, q.calls[i].Args)
	}
	return keys.crossed
}

// requestsCrossSlots reports the same for a transaction that was read ahead.
func (sr *slotRouter) requestsCrossSlots(requests []request) bool {
	if !sr.c.port.isCluster() {
		return false
	}
	var keys keySlot
	for _, req := range requests {
		keys.add(req.row, req.args)
	}
	return keys.crossed
}

// setReadOnly returns READONLY or READWRITE.
func setReadOnly(readOnly bool) func(*conn, [][]byte) error {
	return func(c *conn, _ [][]byte) error {
		c.router.readOnly = readOnly
		c.out.OK()
		return nil
	}
}

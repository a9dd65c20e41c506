package notify

import (
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// maxEvictions is the size of each generation of evictions.
const maxEvictions = 1 << 16

// evictions counts the replicas that have evicted each entry. They evict independently, and a key is gone
// once a majority has.
type evictions struct {
	mu         sync.Mutex // guards what follows
	majority   int
	young, old map[uint64]int8 // by a hash of the key and version
}

func (v *evictions) setMajority(replicas int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.majority = replicas
}

// complete counts a replica's report, and returns whether it completes the majority.
func (v *evictions) complete(e *Event) bool {
	id := xxhash.Sum64(e.Key) ^ e.evicted
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.young == nil || len(v.young) >= maxEvictions {
		v.old = v.young
		v.young = map[uint64]int8{}
	}
	count := max(v.young[id], v.old[id]) + 1
	v.young[id] = count
	return int(count) == v.majority
}

// Evicted implements node.NotificationLayer. An expired entry that is evicted can no longer be reaped.
func (b *Bus) Evicted(e kv.Entry) {
	log := Log{Wanted: b.Wanted()}
	if log.Wanted&(Evicted|Expired) == 0 {
		return
	}
	switch now := b.node.Now(); {
	case e.Live(now):
		log.Add(Event{Class: Evicted, Name: "evicted", Key: e.Key, evicted: e.Version.Time})
	case b.Reports(opkind.Unreported(&e, now)):
		log.Add(Event{Class: Expired, Name: "expired", Key: e.Key, Expires: e.Expires, evicted: e.Version.Time})
	}
	b.send(log.Messages, 0)
}

// Dropped implements node.NotificationLayer.
func (b *Bus) Dropped(key []byte) {
	log := Log{Wanted: b.Wanted()}
	log.Add(Event{Class: Evicted, Name: "evicted", Key: key})
	b.send(log.Messages, 0)
}

package notify

import (
	"math"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	maxTimerBytes = 8 << 20
	timerBytes    = 100 // beside its key
	// Timers that are further ahead than soon, in milliseconds, may take only half of the memory.
	soon  = 60_000
	never = math.MaxInt64
)

// expiry is when a key expires, or when to look at it again.
type expiry struct {
	at int64
	// fields is the expiry time of a hash that ends with its last field, and otherwise 0. A tombstone does not show it.
	fields int64
}

// timers holds when to look at keys, in Unix milliseconds. If a key does not fit, its partition is scanned at
// that time. It is safe for concurrent use.
type timers struct {
	mu         sync.Mutex // guards what follows
	partitions []partitionTimers
	bytes      int
}

type partitionTimers struct {
	at         map[string]expiry
	next, scan int64 // nothing in at is before next
}

// reset drops all timers, and makes a number of partitions due for a scan. With none, it takes no timers.
func (t *timers) reset(partitions int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.partitions, t.bytes = make([]partitionTimers, partitions), 0
}

// add sets a key's timer, unless it has an earlier one.
func (t *timers) add(key []byte, x expiry, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.partitions) == 0 {
		return
	}
	p := &t.partitions[kv.Partition(key, len(t.partitions))]
	switch old, known := p.at[string(key)]; {
	case known && old.at <= x.at:
		return
	case known:
	case t.bytes > maxTimerBytes, t.bytes > maxTimerBytes/2 && x.at > now+soon:
		p.scan = min(p.scan, x.at)
		return
	default:
		if t.bytes += len(key) + timerBytes; p.at == nil {
			p.at = map[string]expiry{}
		}
	}
	p.at[string(key)], p.next = x, min(p.next, x.at)
}

// takeKeys removes and returns the keys that are due.
func (t *timers) takeKeys(now int64) (keys map[string]expiry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.partitions {
		p := &t.partitions[i]
		if p.next > now {
			continue
		}
		p.next = never
		for key, x := range p.at {
			if x.at > now {
				p.next = min(p.next, x.at)
				continue
			}
			if delete(p.at, key); keys == nil {
				keys = map[string]expiry{}
			}
			keys[key], t.bytes = x, t.bytes-len(key)-timerBytes
		}
		if len(p.at) == 0 {
			p.at = nil
		}
	}
	return keys
}

// takeScan returns the first partition after another one, cyclically, that is due for a scan.
func (t *timers) takeScan(after int, now int64) (partition int, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.partitions {
		if partition = (after + 1 + i) % len(t.partitions); t.partitions[partition].scan <= now {
			t.partitions[partition].scan = never
			return partition, true
		}
	}
	return after, false
}

// rescan makes a partition due for a scan no later than at.
func (t *timers) rescan(partition int, at int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.partitions) > 0 {
		t.partitions[partition].scan = min(t.partitions[partition].scan, at)
	}
}

package roster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/singleflight"
)

// A script's messages are sent after its commit, but its PUBLISH must count the receivers at once. So a
// node caches the other members' count for a channel under a lease. A member that has granted a lease
// invalidates the count before it confirms a SUBSCRIBE or UNSUBSCRIBE that may change it. Any other
// change, such as a disconnect or a lost invalidation, shows when the lease expires.

const (
	leaseTime = time.Second
	// Leases and invalidations are per slot, which bounds their memory. The hash is part of the peer protocol.
	slots     = 4096
	maxCached = 16 << 10

	invalidate Verb = "invalidate" // the counts in Slots, or all if there are none
)

func channelHash(k Kind, channel []byte) uint64 { return xxhash.Sum64(channel) + uint64(k) }

type receiverCache struct {
	started time.Time // the origin of all times

	// When the leases that this node has granted expire: by slot, and the last of all.
	lent     [slots]atomic.Int64
	lastLent atomic.Int64

	fetches  singleflight.Group
	mu       sync.Mutex // guards what follows
	versions [slots]uint32
	counts   map[uint64]cachedCount // by channelHash
}

type cachedCount struct {
	receivers int
	version   uint32 // of its slot, before it was fetched
	asked     time.Duration
}

func (c *receiverCache) now() time.Duration { return time.Since(c.started) }

func (c *receiverCache) lend(hash uint64) {
	c.mu.Lock() // keeps the times in order
	defer c.mu.Unlock()
	until := int64(c.now() + leaseTime)
	c.lent[hash%slots].Store(until)
	c.lastLent.Store(until)
}

func (c *receiverCache) invalidate(which []uint16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, slot := range which {
		c.versions[slot%slots]++
	}
	if len(which) == 0 {
		for slot := range c.versions {
			c.versions[slot]++
		}
	}
}

// Announce invalidates the counts that other members have cached for channels or patterns. Call it
// after changing subscriptions to them. Unless scripts are counting their receivers, it sends nothing.
func (r *Roster) Announce(ctx context.Context, k Kind, names [][]byte) {
	c := &r.cache
	q := Query{Verb: invalidate}
	now := int64(c.now())
	if c.lastLent.Load() <= now {
		return
	}
	if k != Patterns {
		for _, name := range names {
			if slot := channelHash(k, name) % slots; c.lent[slot].Load() > now {
				q.Slots = append(q.Slots, uint16(slot))
			}
		}
		slices.Sort(q.Slots)
		q.Slots = slices.Compact(q.Slots)
		if len(q.Slots) == 0 {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, leaseTime)
	defer cancel()
	_, _ = r.ask(ctx, r.counting, r.members(), &q) // after a timeout the leases have expired
}

// Receivers returns how many subscribers in the cluster would receive a message. If the other members
// must be asked first, it calls wait with a function that blocks until they have answered, and returns
// wait's error. A wait that does not call its function must fail; the count is then cached soon.
func (r *Roster) Receivers(k Kind, channel []byte, wait func(func(context.Context)) error) (int, error) {
	c := &r.cache
	hash := channelHash(k, channel)
	c.mu.Lock()
	cached, found := c.counts[hash]
	version := c.versions[hash%slots]
	c.mu.Unlock()
	age := c.now() - cached.asked
	valid := found && cached.version == version && age < leaseTime
	if !valid {
		cached.receivers = 0
	}
	if !valid || age > leaseTime/2 { // a busy channel is refreshed before its lease expires
		if fetched := r.fetch(k, channel, version); fetched != nil && !valid {
			if err := wait(func(ctx context.Context) {
				select {
				case result := <-fetched:
					cached.receivers = result.Val.(int)
				case <-ctx.Done():
				}
			}); err != nil {
				return 0, err
			}
		}
	}
	return cached.receivers + r.Local.Count(&Query{Verb: Receivers, Kind: k, Args: [][]byte{channel}})[0], nil
}

// fetch starts to ask the other members for their count, or returns nil if there are none.
func (r *Roster) fetch(k Kind, channel []byte, version uint32) <-chan singleflight.Result {
	members := r.members()
	if len(members) == 0 {
		return nil
	}
	c := &r.cache
	hash := channelHash(k, channel)
	q := Query{Verb: Receivers, Kind: k, Args: [][]byte{slices.Clone(channel)}}
	return c.fetches.DoChan(fmt.Sprint(hash, version), func() (any, error) {
		asked := c.now()
		sums, err := r.sum(context.Background(), members, &q, 1)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.counts == nil || len(c.counts) >= maxCached {
			c.counts = map[uint64]cachedCount{}
		}
		if err == nil { // otherwise, as with PUBLISH, members that do not answer are not counted
			c.counts[hash] = cachedCount{sums[0], version, asked}
		}
		return sums[0], nil
	})
}

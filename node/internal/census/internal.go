package census

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// Internal returns how many entries of namespace.Internal are not tombstones. Without a summary, those that were
// stored before New, and all if the store is not observable, count as of the last Refresh. A nil Census has none.
func (c *Census) Internal() (entries int64) {
	if c == nil {
		return 0
	}
	for i := range c.partitions {
		if s, built := c.summary(i); built {
			entries += s.Databases[namespace.Internal].Keys
			continue
		}
		p := &c.partitions[i]
		p.mu.Lock()
		entries += int64(max(0, p.internal))
		p.mu.Unlock()
	}
	return entries
}

// WrittenKey is Written for one key of the partition. It spares Refresh a scan unless the key is internal.
func (c *Census) WrittenKey(index int, key []byte) {
	if !c.observes {
		c.update(index, func(p *partition) {
			p.accuracy = unknown
			p.internalKnown = p.internalKnown && namespace.Of(key) != namespace.Internal
		})
	}
}

// refreshInternal counts the internal entries that have changed in a store that is not observable.
func (c *Census) refreshInternal(ctx context.Context) error {
	if err := c.skipEmpty(ctx, func(p *partition) bool { return !p.internalKnown }); err != nil {
		return err
	}
	from := namespace.Internal.Key(nil)
	for i := range c.partitions {
		p := &c.partitions[i]
		p.mu.Lock()
		known := p.internalKnown
		p.internalKnown = true // until a write during the scan resets it
		p.mu.Unlock()
		if known {
			continue
		}
		entries := int32(0)
		err := c.store.Scan(ctx, i, from, func(e *kv.Entry) bool {
			internal := namespace.Of(e.Key) == namespace.Internal
			if internal && !e.Deleted {
				entries++
			}
			return internal
		})
		p.mu.Lock()
		if err != nil {
			p.internalKnown = false
			p.mu.Unlock()
			return fmt.Errorf("count the internal entries of partition %d: %w", i, err)
		}
		p.internal = entries
		p.mu.Unlock()
	}
	return nil
}

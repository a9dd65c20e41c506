package nodetest

import "github.com/thunderdb/thunderdb/kv"

// hang is an injected fault that blocks a store's writes until over is closed.
type hang struct {
	over  chan struct{}
	reads bool // Reads block too.
	// onlyValues blocks only reads that the cache of versions cannot answer, and no writes.
	onlyValues bool
}

// Hang simulates a stalled disk. Writes to the node's store block, and so do reads if reads is true. The
// blocked calls complete after [Cluster.Unhang].
func (c *Cluster) Hang(name string, reads bool) {
	c.event("fault: the store of %s hangs, reads=%t", name, reads)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hangs[name] = &hang{over: make(chan struct{}), reads: reads}
}

// Unhang releases the store calls that [Cluster.Hang] has blocked, and removes the fault.
func (c *Cluster) Unhang(name string) {
	c.event("fault: the store of %s continues", name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.hangs[name]; h != nil {
		close(h.over)
		delete(c.hangs, name)
	}
}

func (c *Cluster) hanging(name string) *hang {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hangs[name]
}

// pass blocks while the store hangs. It returns kv.ErrClosed if the process is killed meanwhile.
func (s *store) pass(reads bool) error {
	h := s.hanging()
	if h == nil {
		return nil
	}
	blocks := !h.onlyValues
	if reads {
		blocks = h.reads
	}
	if !blocks {
		return nil
	}
	select {
	case <-h.over:
		return nil
	case <-s.gone:
		return kv.ErrClosed
	}
}

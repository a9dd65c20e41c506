package nodetest

import "github.com/thunderdb/thunderdb/kv"

// hang is a store that keeps its callers waiting.
type hang struct {
	over  chan struct{}
	reads bool // so it does those who read
}

// Hang makes a node's store keep waiting whoever writes, and with reads whoever reads
// as well, until [Cluster.Unhang]: then what was asked of it is done, as by a disk that
// has hung.
func (c *Cluster) Hang(name string, reads bool) {
	c.event("fault: the store of %s hangs, reads=%t", name, reads)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hangs[name] = &hang{over: make(chan struct{}), reads: reads}
}

// Unhang lets a node's store go on.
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

// pass waits for as long as the store hangs. The error is kv.ErrClosed where the life
// is over.
func (s *store) pass(reads bool) error {
	h := s.hanging()
	if h == nil || reads && !h.reads {
		return nil
	}
	select {
	case <-h.over:
		return nil
	case <-s.gone:
		return kv.ErrClosed
	}
}

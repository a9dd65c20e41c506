package script

import (
	"sync"
)

// cacheBytes bounds the source code in each of a Cache's two generations.
const cacheBytes = 2 << 20

// Cache keeps recently used programs. The zero value is ready and safe for concurrent use.
type Cache struct {
	mu                sync.Mutex          // guards all fields
	current, previous map[string]*Program // by source
	size              int                 // of current
}

// Compile is like the function Compile.
func (c *Cache) Compile(source []byte) (p *Program, err error) {
	c.mu.Lock()
	p, current := c.current[string(source)]
	if !current {
		p = c.previous[string(source)]
	}
	c.mu.Unlock()
	if current {
		return p, nil
	}
	if p == nil {
		if p, err = Compile(source); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil || c.size > cacheBytes {
		c.current, c.previous, c.size = map[string]*Program{}, c.current, 0
	}
	const overhead = 2 << 10
	c.current[string(source)] = p
	c.size += len(source) + overhead
	return p, nil
}

package script

import (
	"sync"

	lua "github.com/yuin/gopher-lua"
)

// cacheBytes bounds the estimated memory of each of a Cache's two generations.
const cacheBytes = 8 << 20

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
	c.current[string(source)] = p
	c.size += 2*len(source) + compiledBytes(p.proto) // the map key is a second copy of the source
	return p, nil
}

// compiledBytes estimates the memory of a function and those nested in it.
func compiledBytes(proto *lua.FunctionProto) int {
	const functionBytes, instructionBytes = 1 << 10, 12
	names := len(proto.Constants) + len(proto.DbgLocals) + len(proto.DbgCalls) + len(proto.DbgUpvalues)
	size := functionBytes + len(proto.Code)*instructionBytes + names*objectBytes
	for _, constant := range proto.Constants {
		if s, ok := constant.(lua.LString); ok {
			size += len(s)
		}
	}
	for _, inner := range proto.FunctionPrototypes {
		size += compiledBytes(inner)
	}
	return size
}

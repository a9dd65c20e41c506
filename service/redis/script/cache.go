package script

import (
	"cmp"
	"runtime/debug"
	"sync"

	lua "github.com/yuin/gopher-lua"
)

// CacheBytes returns the memory for one cache of scripts: a small share of the process's memory limit.
func CacheBytes() int {
	const share, most = 64, 64 << 20
	return int(min(debug.SetMemoryLimit(-1)/share, most))
}

// Cache keeps recently used programs. The zero value is ready and safe for concurrent use.
type Cache struct {
	mu                sync.Mutex          // guards all fields
	current, previous map[string]*Program // by source
	size, older       int                 // the estimated memory of current and previous
	limit             int                 // of both together; 0 means CacheBytes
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
	size := 2*len(source) + compiledBytes(p.proto) // the map key is a second copy of the source
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := cmp.Or(c.limit, CacheBytes())
	if c.current == nil || c.size+size > limit/2 {
		c.previous = c.current
		c.older = c.size
		c.current = map[string]*Program{}
		c.size = 0
	}
	if c.older+c.size+size > limit { // a program beyond the limit is kept alone, because its user holds it anyway
		c.previous = nil
		c.older = 0
	}
	c.current[string(source)] = p
	c.size += size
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

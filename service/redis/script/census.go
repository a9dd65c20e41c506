package script

import (
	"reflect"

	lua "github.com/yuin/gopher-lua"
)

// liveBytes estimates the memory that a run can still reach. It uses reflection because stacks are
// not exported.
func (m *machine) liveBytes() int {
	c := census{seen: map[uintptr]bool{reflect.ValueOf(m).Pointer(): true}}
	c.bytes = len(m.coroutines) * coroutineBytes
	c.visit(reflect.ValueOf([]any{m.active, m.idle, m.coroutines, m.identities}))
	for len(c.queue) > 0 {
		m.step(1)
		last := len(c.queue) - 1
		v := c.queue[last]
		c.queue = c.queue[:last]
		c.visit(v)
	}
	return c.bytes
}

type census struct {
	bytes int
	seen  map[uintptr]bool
	queue []reflect.Value // targets of pointers; a linked list would make recursion too deep
}

func (c *census) first(v reflect.Value) bool {
	before := len(c.seen)
	c.seen[v.Pointer()] = true
	return len(c.seen) > before
}

// visit adds the memory that v refers to.
func (c *census) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.Len() < objectBytes || c.first(v) {
			c.bytes += v.Len()
		}
	case reflect.Interface:
		if !v.IsNil() {
			c.bytes += 8
			c.visit(v.Elem())
		}
	case reflect.Pointer:
		if !v.IsNil() && c.first(v) {
			c.bytes += int(v.Type().Elem().Size())
			c.queue = append(c.queue, v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			c.visit(v.Field(i))
		}
	case reflect.Slice:
		c.bytes += v.Cap() * int(v.Type().Elem().Size())
		for i := range v.Len() {
			c.visit(v.Index(i))
		}
	case reflect.Map:
		if v.Len() > 0 {
			c.bytes += max(8, v.Len()*3/2) * int(v.Type().Key().Size()+v.Type().Elem().Size())
		}
		for entry := v.MapRange(); entry.Next(); {
			c.visit(entry.Key())
			c.visit(entry.Value())
		}
	}
}

// retaining shows the census what a Go closure has captured.
func retaining(fn *lua.LFunction, captured any) *lua.LFunction {
	fn.Env = &lua.LTable{Metatable: &lua.LUserData{Value: captured}}
	return fn
}

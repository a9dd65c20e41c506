package script

import (
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// operators are the constants that rewritten code refers to.
var operators = map[string]lua.LValue{
	"nil":       lua.LNil,
	"identity":  native("", func(c call) int { return c.GetTop() }),
	"get":       native("", func(c call) int { return c.result(c.index(c.Get(1), c.Get(2))) }),
	"set":       native("", func(c call) int { return c.assign(c.Get(1), c.Get(2), c.Get(3)) }),
	"setglobal": native("", func(c call) int { return c.assign(c.m.globals, c.Get(1), c.Get(2)) }),
	"table":     native("", tableBuilder{}.add),
	"mod":       arithmetic("__mod", func(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }),
	"len":       native("", opLength),
	"concat":    native("", opConcat),
	"bound":     native("", opLoopBound),
	"closure":   native("", opClosure),
	"spill":     native("", opSpill),
	"arg":       native("", opArg),
}

// maxMetaChain limits chains of __index and __newindex tables.
const maxMetaChain = 100

// metamethod returns a field of a table's metatable, or nil.
func metamethod(v lua.LValue, event string) lua.LValue {
	if t, ok := v.(*lua.LTable); ok {
		if meta, ok := t.Metatable.(*lua.LTable); ok {
			return meta.RawGetString(event)
		}
	}
	return lua.LNil
}

func (c call) index(object, key lua.LValue) lua.LValue {
	for range maxMetaChain {
		t, ok := object.(*lua.LTable)
		if !ok {
			if object.Type() != lua.LTString {
				c.invalid("index", object)
			}
			return c.GetTable(object, key)
		}
		if v := rawGet(t, key); v != lua.LNil {
			return v
		}
		switch object = metamethod(t, "__index"); object.(type) {
		case *lua.LNilType:
			return lua.LNil
		case *lua.LFunction:
			return c.invoke(object, t, key)
		}
	}
	c.fail("loop in gettable")
	return nil
}

func (c call) assign(object, key, value lua.LValue) int {
	for range maxMetaChain {
		t, ok := object.(*lua.LTable)
		if !ok {
			c.invalid("index", object)
		}
		object = metamethod(t, "__newindex")
		switch {
		case object == lua.LNil || rawGet(t, key) != lua.LNil:
			c.rawSet(c.writable(t), key, value)
			return 0
		case object.Type() == lua.LTFunction:
			c.invoke(object, t, key, value)
			return 0
		}
	}
	return c.fail("loop in settable")
}

func (c call) invalid(action string, v lua.LValue) int {
	return c.fail("attempt to %s a %s value", action, v.Type())
}

// binaryMetamethod applies an operator to operands of which culprit has the wrong type.
func (c call) binaryMetamethod(event, action string, a, b, culprit lua.LValue) lua.LValue {
	handler := metamethod(a, event)
	if handler == lua.LNil {
		handler = metamethod(b, event)
	}
	if handler == lua.LNil {
		c.invalid(action, culprit)
	}
	return c.invoke(handler, a, b)
}

func arithmetic(event string, op func(a, b float64) float64) *lua.LFunction {
	return native("", func(c call) int {
		a := c.Get(1)
		b := c.Get(2)
		if event == "__unm" {
			b = a
		}
		culprit := a
		if x, ok := toNumber(a); ok {
			if y, ok := toNumber(b); ok {
				return c.result(lua.LNumber(op(x, y)))
			}
			culprit = b
		}
		return c.result(c.binaryMetamethod(event, "perform arithmetic on", a, b, culprit))
	})
}

// scalarMetatable returns the hidden metatable of values other than tables. It takes over the
// conversion of strings to numbers, and the wording of errors.
func scalarMetatable(index lua.LValue) *lua.LTable {
	meta := emptyTable(0, 8)
	for event, op := range map[string]func(a, b float64) float64{
		"__add": func(a, b float64) float64 { return a + b },
		"__sub": func(a, b float64) float64 { return a - b },
		"__mul": func(a, b float64) float64 { return a * b },
		"__div": func(a, b float64) float64 { return a / b },
		"__unm": func(a, _ float64) float64 { return -a },
		"__pow": math.Pow,
	} {
		meta.RawSetString(event, arithmetic(event, op))
	}
	meta.RawSetString("__index", index)
	meta.RawSetString("__call", native("", notCallable))
	return meta
}

func notCallable(c call) int {
	frame, _ := c.GetStack(0)
	caller := c.caller()
	if _, err := c.GetInfo("n", frame, nil); err != nil || caller == nil || caller.IsG || strings.ContainsAny(frame.Name, "?(") {
		return c.invalid("call", c.Get(1))
	}
	kind := "field"
	if slices.ContainsFunc(caller.Proto.DbgLocals, func(l *lua.DbgLocalInfo) bool { return l.Name == frame.Name }) {
		kind = "local"
	} else if slices.Contains(caller.Proto.DbgUpvalues, frame.Name) {
		kind = "upvalue"
	}
	return c.fail("attempt to call %s '%s' (a %s value)", kind, frame.Name, c.Get(1).Type())
}

func opLength(c call) int {
	switch v := c.Get(1).(type) {
	case lua.LString:
		return c.result(lua.LNumber(len(v)))
	case *lua.LTable:
		return c.result(lua.LNumber(v.Len()))
	}
	return c.invalid("get length of", c.Get(1))
}

// opConcat works from right to left, and joins each run of strings and numbers at once.
func opConcat(c call) int {
	for top := c.GetTop(); top > 1; top = c.GetTop() {
		parts := make([]string, 0, 8)
		size := 0
		for i := top; i > 0; i-- {
			s, ok := toString(c.Get(i))
			if !ok {
				break
			}
			parts = append(parts, s)
			size += len(s)
		}
		var joined lua.LValue
		a := c.Get(top - 1)
		b := c.Get(top)
		if len(parts) > 1 {
			c.m.alloc(size)
			slices.Reverse(parts)
			joined = lua.LString(strings.Join(parts, ""))
		} else if lua.LVCanConvToString(a) {
			joined = c.binaryMetamethod("__concat", "concatenate", a, b, b)
		} else {
			joined = c.binaryMetamethod("__concat", "concatenate", a, b, a)
		}
		c.Pop(max(2, len(parts)))
		c.Push(joined)
	}
	return 1
}

func opLoopBound(c call) int {
	n, ok := toNumber(c.Get(1))
	if !ok {
		c.fail("'for' %s must be a number", c.Get(2))
	}
	return c.result(lua.LNumber(n))
}

func opClosure(c call) int {
	c.m.alloc(objectBytes * (1 + len(c.ToFunction(1).Upvalues)))
	return 1
}

// opArg builds the arg table of a variadic function that does not use "...".
func opArg(c call) int {
	t := c.m.list(c.from(1))
	c.rawSet(t, lua.LString("n"), lua.LNumber(c.GetTop()))
	return c.result(t)
}

// opSpill takes a table or nil, a first index, a count and values. It stores that many, and returns the table.
func opSpill(c call) int {
	t, ok := c.Get(1).(*lua.LTable)
	if !ok {
		t = c.m.newTable(0)
	}
	for i := range c.integer(3) {
		c.rawSet(t, lua.LNumber(c.integer(2)+i), c.Get(4+i))
	}
	return c.result(t)
}

// The letters of a constructor's shape.
const (
	listField  = 'v' // takes a value
	keyedField = 'k' // takes a key and a value
	moreFields = '+' // returns a function that takes the next fields
	noTable    = '*' // returns the list items instead of a table
)

// tableBuilder evaluates a table constructor. The first argument, the shape, describes the others.
// Those beyond the shape are list items.
type tableBuilder struct{ items, pairs []lua.LValue }

func (b tableBuilder) add(c call) int {
	next := 2
	for _, field := range c.text(1) {
		switch field {
		case listField:
			b.items = append(b.items, c.Get(next))
			next++
		case keyedField:
			b.pairs = append(b.pairs, c.Get(next), c.Get(next+1))
			next += 2
		case noTable:
			return c.results(append(b.items, c.from(next)...)...)
		case moreFields:
			c.m.alloc(next * slotBytes)
			return c.result(retaining(native("", b.add), b))
		}
	}
	b.items = append(b.items, c.from(next)...)
	t := c.m.list(b.items)
	for pair := range slices.Chunk(b.pairs, 2) {
		if i, ok := arrayIndex(pair[0]); !ok || i > len(b.items) { // list items take precedence
			c.rawSet(t, pair[0], pair[1])
		}
	}
	return c.result(t)
}

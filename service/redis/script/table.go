package script

import (
	"iter"
	"math"
	"strconv"

	lua "github.com/yuin/gopher-lua"
)

// gopher-lua keeps every positive integer key in a dense array, so t[50000000] = 1 would take 800 MB.
// All access by index goes through this file, which keeps two invariants: the array does not end in
// nil, and indexes that are not adjacent to it are stored in the hash part as sparseIndex.

type sparseIndex int

func (i sparseIndex) String() string     { return strconv.Itoa(int(i)) }
func (sparseIndex) Type() lua.LValueType { return lua.LTUserData }

func arrayIndex(key lua.LValue) (int, bool) {
	n, ok := key.(lua.LNumber)
	return int(n), ok && n >= 1 && n < lua.LNumber(lua.MaxArrayIndex) && n == lua.LNumber(int(n))
}

// emptyTable always passes capacities, because the default is 32 for both.
func emptyTable(items, fields int) *lua.LTable {
	return (*lua.LState)(nil).CreateTable(max(items, 1), max(fields, 1))
}

func (m *machine) newTable(items int) *lua.LTable {
	m.alloc(tableBytes + items*slotBytes)
	return emptyTable(items, 0)
}

// list returns a table of items, which may include nil.
func (m *machine) list(items []lua.LValue) *lua.LTable {
	t := m.newTable(len(items))
	for i, v := range items {
		if v != lua.LNil {
			t.RawSetInt(i+1, v)
		}
	}
	return t
}

// record returns a table with one field.
func (m *machine) record(name string, v lua.LValue) *lua.LTable {
	m.alloc(fieldBytes)
	t := m.newTable(0)
	t.RawSetString(name, v)
	return t
}

func rawGet(t *lua.LTable, key lua.LValue) lua.LValue {
	v := t.RawGet(key)
	if v != lua.LNil {
		return v
	}
	if i, ok := arrayIndex(key); ok {
		return t.RawGetH(sparseIndex(i))
	}
	return lua.LNil
}

func item(t *lua.LTable, i int) lua.LValue {
	if v := t.RawGetInt(i); v != lua.LNil {
		return v
	}
	return rawGet(t, lua.LNumber(i))
}

// writable returns t unless it is shared between runs.
func (c call) writable(t *lua.LTable) *lua.LTable {
	if c.m.frozen[t] {
		c.fail("Attempt to modify a readonly table")
	}
	return t
}

func (c call) rawSet(t *lua.LTable, key, v lua.LValue) {
	if n, ok := key.(lua.LNumber); ok && math.IsNaN(float64(n)) {
		c.fail("table index is NaN")
	} else if key == lua.LNil {
		c.fail("table index is nil")
	}
	i, isIndex := arrayIndex(key)
	switch length := t.Len(); {
	case isIndex && i <= length:
		refills := t.RawGetInt(i) == lua.LNil && v != lua.LNil
		t.RawSetInt(i, v)
		for ; length > 0 && t.RawGetInt(length) == lua.LNil; length-- {
			t.Remove(length)
		}
		if p := partsOf(t); length == 0 || (refills && i <= p.k2i[arrayStart]) {
			delete(p.k2i, arrayStart)
		}
	case isIndex && i == length+1:
		c.m.extend(t, v)
	default:
		if isIndex {
			key = sparseIndex(i)
		}
		switch exists := t.RawGetH(key) != lua.LNil; {
		case exists && v == lua.LNil:
			c.m.deleteField(t, key)
		case exists:
			t.RawSetH(key, v)
		case v != lua.LNil:
			c.m.addField(t, key, v)
		}
	}
}

// extend appends v to the array, followed by the sparse items that become adjacent.
func (m *machine) extend(t *lua.LTable, v lua.LValue) {
	for p, i := partsOf(t), t.Len()+1; v != lua.LNil; i++ {
		m.alloc(slotBytes)
		t.RawSetInt(i, v)
		if at, known := p.k2i[sparseIndex(i)]; known { // a traversal must not continue from there
			delete(p.dict, sparseIndex(i))
			delete(p.k2i, sparseIndex(i))
			p.keys[at] = lua.LNil
			p.k2i[deletedBytes] += fieldBytes
		}
		v = t.RawGetH(sparseIndex(i + 1))
	}
}

func (m *machine) entries(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(key, v lua.LValue) bool) {
		for key, v := m.next(t, lua.LNil); key != lua.LNil && yield(key, v); {
			key, v = m.next(t, key)
		}
	}
}

// survey counts a table's entries. highest is its largest key if all are positive integers, else -1.
func (m *machine) survey(t *lua.LTable) (count, highest int) {
	for key := range m.entries(t) {
		count++
		if n, _ := key.(lua.LNumber); highest >= 0 && n >= 1 && float64(n) == math.Floor(float64(n)) {
			highest = max(highest, int(min(n, math.MaxInt32)))
		} else {
			highest = -1
		}
	}
	return count, highest
}

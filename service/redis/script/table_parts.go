package script

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// gopher-lua never forgets a table's key, and its Next starts by passing all the deleted ones. This file
// manages the order of keys instead. A deleted key keeps its position, so that a traversal can continue
// from it, until the table is empty or gets a new key.

// tableParts has the layout of lua.LTable, which a test checks.
type tableParts struct {
	Metatable lua.LValue
	array     []lua.LValue
	dict      map[lua.LValue]lua.LValue
	strdict   map[string]lua.LValue
	keys      []lua.LValue       // of dict and strdict, in the order of insertion; LNil is a gap
	k2i       map[lua.LValue]int // the positions in keys, and the notes
}

func partsOf(t *lua.LTable) *tableParts { return (*tableParts)(unsafe.Pointer(t)) }

// note names a number that is kept with a table, and is 0 by default.
type note uint8

func (note) String() string       { return "note" }
func (note) Type() lua.LValueType { return lua.LTUserData }

const (
	arrayStart   note = iota // the array is nil before this position
	keysStart                // the keys are deleted before this position
	lastDeleted              // the position of that key, plus 1
	deletedBytes             // since the last compaction
)

func (p *tableParts) setNote(n note, value int) {
	if p.k2i == nil {
		p.k2i = map[lua.LValue]int{}
	}
	p.k2i[n] = value
}

// addField sets a key that has no value and does not belong in the array.
func (m *machine) addField(t *lua.LTable, key, v lua.LValue) {
	p := partsOf(t)
	if at, known := p.k2i[key]; !known {
		m.compact(t)
	} else if at < p.k2i[keysStart] {
		p.k2i[keysStart] = at
	}
	m.alloc(fieldBytes)
	t.RawSetH(key, v)
}

// deleteField deletes a key that addField has set.
func (m *machine) deleteField(t *lua.LTable, key lua.LValue) {
	p := partsOf(t)
	text, _ := key.(lua.LString)
	t.RawSetH(key, lua.LNil)
	p.k2i[deletedBytes] += fieldBytes + len(text)
	p.k2i[lastDeleted] = p.k2i[key] + 1
	if len(p.dict)+len(p.strdict) == 0 {
		m.compact(t)
	}
}

// compact frees the deleted keys once they outweigh the others. It keeps the last one, because loops
// that rename keys continue from it, although Lua leaves their result undefined.
func (m *machine) compact(t *lua.LTable) {
	const slack = 16
	p := partsOf(t)
	if live := len(p.dict) + len(p.strdict); len(p.keys) == live || p.k2i[deletedBytes] <= (live+slack)*fieldBytes {
		return
	}
	m.step(len(p.keys))
	fresh := emptyTable(0, len(p.strdict))
	last := p.k2i[lastDeleted] - 1
	for at, key := range p.keys {
		isLastDeleted := at == last && key != lua.LNil
		if v := t.RawGetH(key); v != lua.LNil || isLastDeleted {
			fresh.RawSetH(key, lua.LTrue)
			fresh.RawSetH(key, v)
		}
	}
	f := partsOf(fresh)
	p.dict = f.dict
	p.strdict = f.strdict
	p.keys = f.keys
	p.k2i = f.k2i
}

// next returns the entry after key: first the array, then the other keys in insertion order.
func (m *machine) next(t *lua.LTable, key lua.LValue) (_, v lua.LValue) {
	p := partsOf(t)
	i, isIndex := arrayIndex(key)
	if key == lua.LNil || (isIndex && i < len(p.array)) {
		i = m.skip(p, arrayStart, i, len(p.array), func(at int) bool { return p.array[at] == lua.LNil })
		if i < len(p.array) {
			return lua.LNumber(i + 1), p.array[i]
		}
	} else if isIndex {
		key = sparseIndex(i)
	}
	at, known := p.k2i[key] // otherwise it was the last of the array, which may have shrunk since
	if known {
		at++
	}
	at = m.skip(p, keysStart, at, len(p.keys), func(at int) bool {
		v = t.RawGetH(p.keys[at])
		return v == lua.LNil
	})
	if at >= len(p.keys) {
		return lua.LNil, lua.LNil
	}
	if i, ok := p.keys[at].(sparseIndex); ok {
		return lua.LNumber(i), v
	}
	return p.keys[at], v
}

// skip returns the first position in [from, end) that is not empty, or end. start notes the result for from 0.
func (m *machine) skip(p *tableParts, start note, from, end int, empty func(int) bool) int {
	first := from
	if from == 0 {
		first = p.k2i[start]
	}
	at := first
	for at < end && empty(at) {
		at++
	}
	m.step(1 + (at-first)/8)
	if from == 0 && at > first {
		p.setNote(start, at)
	}
	return at
}

package script

import (
	"sort"

	lua "github.com/yuin/gopher-lua"
)

func tableLibrary() library {
	return library{functions: functions{
		"concat": tableConcat, "insert": tableInsert, "remove": tableRemove, "sort": tableSort,
		"maxn": tableMaxN, "foreach": tableForEach, "foreachi": tableForEachItem,

		"getn": func(c call) int { return c.result(lua.LNumber(c.firstTable().Len())) },
	}}
}

func tableConcat(c call) int {
	t := c.firstTable()
	separator := c.textOr(2, "")
	out := buffer{m: c.m}
	for i, last := c.integerOr(3, 1), c.integerOr(4, t.Len()); i <= last; i++ {
		s, ok := toString(item(t, i))
		if !ok {
			c.fail("invalid value (%s) at index %d in table for 'concat'", item(t, i).Type(), i)
		}
		out.add(s)
		if i < last {
			out.add(separator)
		}
	}
	return c.result(out.value())
}

func tableInsert(c call) int {
	t := c.writable(c.firstTable())
	switch c.GetTop() {
	case 2:
		c.m.extend(t, c.Get(2))
	case 3:
		place := c.integer(2)
		for i := t.Len(); i >= place; i-- {
			c.m.step(1)
			if i > 0 && i < t.Len()-1 {
				t.RawSetInt(i+1, t.RawGetInt(i))
			} else {
				c.rawSet(t, lua.LNumber(i+1), item(t, i))
			}
		}
		c.rawSet(t, lua.LNumber(place), c.Get(3))
	default:
		c.fail("wrong number of arguments to 'insert'")
	}
	return 0
}

func tableRemove(c call) int {
	t := c.writable(c.firstTable())
	length := t.Len()
	switch place := c.integerOr(2, length); {
	case place < 1 || place > length:
		return 0
	case place < length:
		c.m.step((length - place) / 16)
		delete(partsOf(t).k2i, arrayStart)
		return c.result(t.Remove(place))
	}
	c.Push(item(t, length))
	c.rawSet(t, lua.LNumber(length), lua.LNil)
	return 1
}

func tableSort(c call) int {
	t := c.writable(c.firstTable())
	less := c.Get(2)
	c.requireType(less == lua.LNil || less.Type() == lua.LTFunction, 2, "function")
	c.m.alloc(t.Len() * slotBytes)
	items := make([]lua.LValue, t.Len())
	for i := range items {
		items[i] = item(t, i+1)
	}
	c.Push(&lua.LUserData{Value: items}) // for the census, in case the comparison empties t
	sort.Slice(items, func(i, j int) bool {
		c.m.step(1)
		if less == lua.LNil {
			return c.LessThan(items[i], items[j])
		}
		return lua.LVAsBool(c.invoke(less, items[i], items[j]))
	})
	for i, v := range items {
		c.rawSet(t, lua.LNumber(i+1), v)
	}
	return 0
}

func tableMaxN(c call) int {
	var highest lua.LNumber
	for key := range c.m.entries(c.firstTable()) {
		n, _ := key.(lua.LNumber)
		highest = max(highest, n)
	}
	return c.result(highest)
}

func tableForEach(c call) int {
	for key, v := range c.m.entries(c.firstTable()) {
		if result := c.invoke(c.Get(2), key, v); result != lua.LNil {
			return c.result(result)
		}
	}
	return 0
}

func tableForEachItem(c call) int {
	t := c.firstTable()
	for i := range t.Len() {
		if result := c.invoke(c.Get(2), lua.LNumber(i+1), item(t, i+1)); result != lua.LNil {
			return c.result(result)
		}
	}
	return 0
}

package script

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// maxResults is how many values a library function may return, as in Lua.
const maxResults = 8000

func baseLibrary() library {
	next := native("next", baseNext)
	nextItem := native("ipairs", baseNextItem)
	return library{functions: functions{
		"assert": baseAssert, "error": baseError, "pcall": basePcall, "xpcall": baseXpcall,
		"getmetatable": baseGetMetatable, "setmetatable": baseSetMetatable,
		"load": baseLoad, "next": baseNext, "rawset": baseRawSet, "select": baseSelect, "unpack": baseUnpack,
		"tonumber": baseToNumber, "tostring": baseToString, "collectgarbage": baseCollectGarbage,

		"gcinfo":     func(c call) int { return c.result(lua.LNumber(0)) },
		"ipairs":     func(c call) int { return c.results(nextItem, c.firstTable(), lua.LNumber(0)) },
		"pairs":      func(c call) int { return c.results(next, c.firstTable(), lua.LNil) },
		"loadstring": func(c call) int { return c.load(c.text(1), c.textOr(2, c.text(1))) },
		"rawequal":   func(c call) int { return c.result(lua.LBool(c.value(1) == c.value(2))) },
		"rawget":     func(c call) int { return c.result(rawGet(c.firstTable(), c.value(2))) },
		"type":       func(c call) int { return c.result(lua.LString(c.value(1).Type().String())) },
	}}
}

func baseAssert(c call) int {
	if lua.LVIsFalse(c.value(1)) {
		c.raiseAt(1, c.textOr(2, "assertion failed!"))
	}
	return c.GetTop()
}

func baseError(c call) int {
	if message, ok := toString(c.Get(1)); ok && c.integerOr(2, 1) > 0 {
		c.raiseAt(c.integerOr(2, 1), message)
	}
	return c.raise(c.Get(1))
}

// basePcall returns the error of a command as a string, as Redis does.
func basePcall(c call) int {
	results, failed := c.m.protect(c.m.limits.protected, c.value(1), c.from(2))
	if failed == nil {
		return c.result(lua.LTrue) + c.results(results...)
	}
	if message, ok := field[lua.LString](failed.LValue, "err"); ok {
		return c.results(lua.LFalse, message)
	}
	return c.results(lua.LFalse, failed.LValue)
}

func baseXpcall(c call) int {
	handler := c.value(2)
	results, failed := c.m.protect(c.m.limits.protected, c.Get(1), nil)
	if failed == nil {
		return c.result(lua.LTrue) + c.results(results...)
	}
	results, failed = c.m.protect(c.m.limits.protected, handler, []lua.LValue{failed.LValue})
	if failed != nil {
		return c.results(lua.LFalse, lua.LString("error in error handling"))
	}
	return c.results(lua.LFalse, append(results, lua.LNil)[0])
}

func baseGetMetatable(c call) int {
	switch v := c.value(1).(type) {
	case lua.LString:
		return c.result(c.m.stringMeta)
	case *lua.LTable:
		return c.result(c.GetMetatable(v))
	}
	return c.result(lua.LNil)
}

func baseSetMetatable(c call) int {
	t := c.firstTable()
	meta := c.Get(2)
	removes := c.GetTop() > 1 && meta == lua.LNil
	c.require(removes || meta.Type() == lua.LTTable, 2, "nil or table expected")
	if metamethod(t, "__metatable") != lua.LNil {
		c.fail("cannot change a protected metatable")
	}
	c.writable(t).Metatable = meta
	return c.result(t)
}

func baseLoad(c call) int {
	c.requireType(c.Get(1).Type() == lua.LTFunction, 1, "function")
	source := buffer{m: c.m}
	for {
		piece, _ := toString(c.invoke(c.Get(1)))
		if piece == "" {
			return c.load(string(source.data), c.textOr(2, "=(load)"))
		}
		source.add(piece)
	}
}

func (c call) load(source, name string) int {
	if strings.HasPrefix(name, "=") || strings.HasPrefix(name, "@") {
		name = fmt.Sprintf("%.60s", name[1:])
	} else {
		name = fmt.Sprintf(`[string "%.43s"]`, name)
	}
	proto, cost, err := compileChunk(source, name, min(c.m.limits.steps, maxCompileCost/costPerStep)*costPerStep)
	c.m.step(cost / costPerStep)
	if err != nil {
		return c.results(lua.LNil, c.m.copyOf(err.Error()))
	}
	c.m.alloc(16<<10 + min(cost, 16<<20))
	return c.result(&lua.LFunction{Proto: proto, Env: c.m.globals})
}

func baseNext(c call) int {
	key, v := c.m.next(c.firstTable(), c.Get(2))
	if key == lua.LNil {
		return c.result(key)
	}
	return c.results(key, v)
}

func baseNextItem(c call) int {
	i := c.integer(2) + 1
	if v := item(c.firstTable(), i); v != lua.LNil {
		return c.results(lua.LNumber(i), v)
	}
	return 0
}

func baseRawSet(c call) int {
	c.rawSet(c.writable(c.firstTable()), c.value(2), c.value(3))
	return c.result(c.Get(1))
}

func baseSelect(c call) int {
	if c.Get(1) == lua.LString("#") {
		return c.result(lua.LNumber(c.GetTop() - 1))
	}
	i := c.integer(1)
	if i < 0 {
		i += c.GetTop()
	}
	c.require(i >= 1, 1, "index out of range")
	return max(0, c.GetTop()-i)
}

func baseUnpack(c call) int {
	t := c.firstTable()
	first := c.integerOr(2, 1)
	last := c.integerOr(3, t.Len())
	if last-first+c.GetTop() >= maxResults {
		c.fail("too many results to unpack")
	}
	for i := first; i <= last; i++ {
		c.Push(item(t, i))
	}
	return max(0, last-first+1)
}

func baseToNumber(c call) int {
	base := c.integerOr(2, 10)
	if base == 10 {
		if n, ok := toNumber(c.value(1)); ok {
			return c.result(lua.LNumber(n))
		}
		return c.result(lua.LNil)
	}
	c.require(base >= 2 && base <= 36, 2, "base out of range")
	digits, negative := strings.CutPrefix(strings.Trim(c.text(1), whitespace), "-")
	digits = strings.TrimPrefix(digits, "+")
	if base == 16 {
		digits = strings.TrimPrefix(strings.ToLower(digits), "0x")
	}
	n, err := strconv.ParseUint(digits, base, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return c.result(lua.LNil)
	}
	if negative {
		n = -n // as strtoul does
	}
	return c.result(lua.LNumber(n))
}

func baseToString(c call) int {
	v := c.value(1)
	if handler := metamethod(v, "__tostring"); handler != lua.LNil {
		return c.result(c.invoke(handler, v))
	}
	return c.result(lua.LString(c.m.describe(v)))
}

// describe converts any value to a string. Objects get serial numbers, because addresses would
// differ between runs.
func (m *machine) describe(v lua.LValue) string {
	if s, ok := toString(v); ok {
		return s
	}
	switch v.(type) {
	case *lua.LNilType, lua.LBool, jsonNull:
		return v.String()
	}
	if m.identities == nil {
		m.identities = map[lua.LValue]int{}
	}
	if m.identities[v] == 0 {
		m.alloc(objectBytes)
		m.identities[v] = len(m.identities) + 1
	}
	return fmt.Sprintf("%s: 0x%08x", v.Type(), m.identities[v])
}

// baseCollectGarbage does nothing, because scripts must not control or observe Go's collector.
func baseCollectGarbage(c call) int {
	if c.textOr(1, "") == "step" {
		return c.result(lua.LTrue)
	}
	return c.result(lua.LNumber(0))
}

// osClock returns the seconds since its first call. It is the only source of nondeterminism, so it
// exceeds a quick budget.
func osClock(c call) int {
	c.m.step(quickLimits.steps)
	if c.m.clockStart.IsZero() {
		c.m.clockStart = time.Now()
	}
	return c.result(lua.LNumber(time.Since(c.m.clockStart).Seconds()))
}

package script

import (
	"cmp"
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

func stringLibrary() library {
	return library{functions: functions{
		"byte": stringByte, "char": stringChar, "rep": stringRep, "reverse": stringReverse, "format": stringFormat,
		"find": stringFind, "match": stringMatch, "gmatch": stringGmatch, "gfind": stringGmatch, "gsub": stringGsub,
		"lower": changeCase('A', 'Z'), "upper": changeCase('a', 'z'),

		"len": func(c call) int { return c.result(lua.LNumber(len(c.text(1)))) },
		"sub": func(c call) int { return c.result(c.m.copyOf(substring(c.text(1), c.integer(2), c.integerOr(3, -1)))) },
	}}
}

// absolute resolves a position that counts from the end if it is negative.
func absolute(place int, s string) int {
	if place < 0 {
		return max(0, place+len(s)+1)
	}
	return place
}

func substring(s string, first, last int) string {
	first = max(1, absolute(first, s))
	last = min(len(s), absolute(last, s))
	if first > last {
		return ""
	}
	return s[first-1 : last]
}

func stringByte(c call) int {
	first := c.integerOr(2, 1)
	s := substring(c.text(1), first, c.integerOr(3, first))
	if len(s) >= maxResults {
		c.fail("stack overflow (string slice too long)")
	}
	for i := range len(s) {
		c.Push(lua.LNumber(s[i]))
	}
	return len(s)
}

func stringChar(c call) int {
	out := buffer{m: c.m}
	for i := 1; i <= c.GetTop(); i++ {
		code := c.integer(i)
		c.require(code >= 0 && code <= 255, i, "invalid value")
		out.addBytes(byte(code))
	}
	return c.result(out.value())
}

func stringRep(c call) int {
	s := c.text(1)
	count := max(0, c.integer(2))
	c.m.alloc(int(min(float64(len(s))*float64(count), math.MaxInt/4))) // the product could overflow
	return c.result(lua.LString(strings.Repeat(s, count)))
}

func stringReverse(c call) int {
	out := buffer{m: c.m}
	out.add(c.text(1))
	slices.Reverse(out.data)
	return c.result(out.value())
}

// changeCase flips the case of the ASCII letters in a range.
func changeCase(first, last byte) func(call) int {
	return func(c call) int {
		out := buffer{m: c.m}
		out.add(c.text(1))
		for i, b := range out.data {
			if b >= first && b <= last {
				out.data[i] ^= 'a' - 'A'
			}
		}
		return c.result(out.value())
	}
}

// searchStart returns the offset at which find and match begin.
func (c call) searchStart(s string) int { return min(len(s), max(0, absolute(c.integerOr(3, 1), s)-1)) }

func stringFind(c call) int {
	s := c.text(1)
	pattern := c.text(2)
	from := c.searchStart(s)
	if c.ToBool(4) || !strings.ContainsAny(pattern, "^$*+?.([%-") {
		if i := strings.Index(s[from:], pattern); i >= 0 {
			return c.results(lua.LNumber(from+i+1), lua.LNumber(from+i+len(pattern)))
		}
		return c.result(lua.LNil)
	}
	m := newMatcher(c, s, pattern)
	if !m.search(from) {
		return c.result(lua.LNil)
	}
	c.results(lua.LNumber(m.start+1), lua.LNumber(m.end))
	if len(m.captures) == 0 {
		return 2
	}
	return 2 + c.results(m.values()...)
}

func stringMatch(c call) int {
	m := newMatcher(c, c.text(1), c.text(2))
	if !m.search(c.searchStart(m.subject)) {
		return c.result(lua.LNil)
	}
	return c.results(m.values()...)
}

func stringGmatch(c call) int {
	s := c.text(1)
	pattern := c.text(2)
	from := 0
	c.m.alloc(tableBytes + 2*objectBytes)
	return c.result(retaining(native("gmatch", func(c call) int {
		m := matcher{c: c, subject: s, pattern: pattern}
		if !m.search(from) {
			return 0
		}
		from = max(m.end, m.start+1)
		return c.results(m.values()...)
	}), []string{s, pattern}))
}

func stringGsub(c call) int {
	m := newMatcher(c, c.text(1), c.text(2))
	with := c.Get(3)
	c.require(lua.LVCanConvToString(with) || with.Type() == lua.LTTable || with.Type() == lua.LTFunction, 3, "string/function/table expected")
	limit := c.integerOr(4, math.MaxInt32)
	if m.anchored {
		limit = min(limit, 1)
	}
	out := buffer{m: c.m}
	copied := 0
	count := 0
	for from := 0; count < limit && m.search(from); from = max(m.end, m.start+1) {
		out.add(m.subject[copied:m.start])
		m.replace(&out, with)
		copied = m.end
		count++
	}
	out.add(m.subject[copied:])
	return c.results(out.value(), lua.LNumber(count))
}

// replace writes gsub's replacement for the current match.
func (m *matcher) replace(out *buffer, with lua.LValue) {
	var v lua.LValue
	switch with.(type) {
	case *lua.LFunction:
		v = m.c.invoke(with, m.values()...)
	case *lua.LTable:
		v = m.c.index(with, m.value(0))
	default:
		template, _ := toString(with)
		m.expand(out, template)
		return
	}
	s, ok := toString(v)
	if lua.LVIsFalse(v) {
		s = m.subject[m.start:m.end]
	} else if !ok {
		m.c.fail("invalid replacement value (a %s)", v.Type())
	}
	out.add(s)
}

func (m *matcher) expand(out *buffer, template string) {
	for {
		literal, rest, found := strings.Cut(template, "%")
		out.add(literal)
		if !found {
			return
		}
		rest = cmp.Or(rest, "\x00")
		switch {
		case rest[0] == '0':
			out.add(m.subject[m.start:m.end])
		case isDigit(rest[0]):
			s, _ := toString(m.value(int(rest[0] - '1')))
			out.add(s)
		default:
			out.add(rest[:1])
		}
		template = rest[1:]
	}
}

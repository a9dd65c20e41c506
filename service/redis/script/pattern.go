package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

const (
	maxCaptures     = 32
	maxPatternDepth = 5000

	// Special values of capture.end.
	openCapture, positionCapture = -1, -2
)

// matcher matches Lua patterns (Lua 5.1 manual, section 5.4.1) by backtracking, under the meter.
type matcher struct {
	c                call
	subject, pattern string
	anchored         bool
	start, end       int // of the match
	captures         []capture
}

type capture struct{ start, end int }

func newMatcher(c call, subject, pattern string) *matcher {
	pattern, anchored := strings.CutPrefix(pattern, "^")
	return &matcher{c: c, subject: subject, pattern: pattern, anchored: anchored}
}

// search finds the first match at or after an offset.
func (m *matcher) search(from int) bool {
	for m.start = from; m.start <= len(m.subject); m.start++ {
		m.captures = m.captures[:0]
		if found := m.match(m.start, m.pattern, 0); found || m.anchored {
			return found
		}
	}
	return false
}

// values returns the captures, or the whole match if there are none.
func (m *matcher) values() []lua.LValue {
	values := make([]lua.LValue, max(1, len(m.captures)))
	for i := range values {
		values[i] = m.value(i)
	}
	return values
}

func (m *matcher) value(i int) lua.LValue {
	span := capture{m.start, m.end}
	if i < len(m.captures) {
		span = m.captures[i]
	} else if i > 0 {
		m.c.fail("invalid capture index")
	}
	switch span.end {
	case openCapture:
		m.c.fail("unfinished capture")
	case positionCapture:
		return lua.LNumber(span.start + 1)
	}
	return m.c.m.copyOf(m.subject[span.start:span.end])
}

// match reports whether p matches at offset i, and then sets m.end.
func (m *matcher) match(i int, p string, depth int) bool {
	depth++
	if depth > maxPatternDepth {
		panic(abort{ErrDepth})
	}
	for ok := true; ok; {
		m.c.m.step(1)
		switch {
		case p == "", p == "$":
			m.end = i
			return p == "" || i == len(m.subject)
		case p[0] == '(':
			return m.open(i, p[1:], depth)
		case p[0] == ')':
			return m.close(i, p[1:], depth)
		case strings.HasPrefix(p, "%b"):
			i, ok = m.balanced(i, p[2:])
			p = p[4:]
		case strings.HasPrefix(p, "%f"):
			p, ok = m.frontier(i, p[2:])
		case len(p) > 1 && p[0] == '%' && isDigit(p[1]):
			i, ok = m.backReference(i, int(p[1])-'1')
			p = p[2:]
		default:
			var class string
			class, p = m.cutClass(p)
			if p != "" && strings.IndexByte("?*+-", p[0]) >= 0 {
				return m.repeat(i, class, p, depth)
			}
			ok = m.accepts(i, class)
			i++
		}
	}
	return false
}

// repeat matches a class under the quantifier p[0], and then the rest of p.
func (m *matcher) repeat(i int, class, p string, depth int) bool {
	shortest := i
	longest := len(m.subject)
	switch p[0] {
	case '-':
		for ; !m.match(i, p[1:], depth); i++ {
			if !m.accepts(i, class) {
				return false
			}
		}
		return true
	case '+':
		shortest++
	case '?':
		longest = i + 1
	}
	for i < longest && m.accepts(i, class) {
		i++
	}
	for i >= shortest && !m.match(i, p[1:], depth) {
		i--
	}
	return i >= shortest
}

func (m *matcher) open(i int, p string, depth int) bool {
	n := len(m.captures)
	span := capture{i, openCapture}
	if n == maxCaptures {
		m.c.fail("too many captures")
	}
	if strings.HasPrefix(p, ")") {
		p = p[1:]
		span.end = positionCapture
	}
	m.captures = append(m.captures, span)
	if m.match(i, p, depth) {
		return true
	}
	m.captures = m.captures[:n]
	return false
}

func (m *matcher) close(i int, p string, depth int) bool {
	n := len(m.captures) - 1
	for n >= 0 && m.captures[n].end != openCapture {
		n--
	}
	if n < 0 {
		m.c.fail("invalid pattern capture")
	}
	m.captures[n].end = i
	if m.match(i, p, depth) {
		return true
	}
	m.captures[n].end = openCapture
	return false
}

func (m *matcher) balanced(i int, pair string) (end int, ok bool) {
	if len(pair) < 2 {
		m.c.fail("unbalanced pattern")
	}
	if !strings.HasPrefix(m.subject[i:], pair[:1]) {
		return 0, false
	}
	level := 1
	for end = i + 1; end < len(m.subject) && level > 0; end++ {
		m.c.m.step(1)
		switch m.subject[end] {
		case pair[1]:
			level--
		case pair[0]:
			level++
		}
	}
	return end, level == 0
}

func (m *matcher) frontier(i int, p string) (rest string, ok bool) {
	if !strings.HasPrefix(p, "[") {
		m.c.fail("missing '[' after '%%f' in pattern")
	}
	set, rest := m.cutClass(p)
	var before, after byte
	if i > 0 {
		before = m.subject[i-1]
	}
	if i < len(m.subject) {
		after = m.subject[i]
	}
	return rest, !inSet(before, set) && inSet(after, set)
}

func (m *matcher) backReference(i, n int) (end int, ok bool) {
	if n < 0 || n >= len(m.captures) || m.captures[n].end == openCapture {
		m.c.fail("invalid capture index")
	}
	span := m.captures[n]
	return i + span.end - span.start, span.end != positionCapture && strings.HasPrefix(m.subject[i:], m.subject[span.start:span.end])
}

// cutClass splits off the first item of p that matches one byte.
func (m *matcher) cutClass(p string) (class, rest string) {
	n := 1
	switch p[0] {
	case '%':
		n++
		if len(p) < n {
			m.c.fail("malformed pattern (ends with '%%')")
		}
	case '[':
		if strings.HasPrefix(p, "[^") {
			n++
		}
		for first := n; n < len(p) && (n == first || p[n] != ']'); n++ {
			if p[n] == '%' {
				n++
			}
		}
		n++
		if len(p) < n {
			m.c.fail("malformed pattern (missing ']')")
		}
	}
	return p[:n], p[n:]
}

func (m *matcher) accepts(i int, class string) bool {
	m.c.m.step(1 + len(class)/16)
	if i >= len(m.subject) {
		return false
	}
	switch class[0] {
	case '.':
		return true
	case '%':
		return inClass(m.subject[i], class[1])
	case '[':
		return inSet(m.subject[i], class)
	}
	return m.subject[i] == class[0]
}

func inSet(b byte, set string) bool {
	set, negated := strings.CutPrefix(set[1:len(set)-1], "^")
	found := false
	for set != "" && !found {
		switch {
		case len(set) > 1 && set[0] == '%':
			found = inClass(b, set[1])
			set = set[2:]
		case len(set) > 2 && set[1] == '-':
			found = set[0] <= b && b <= set[2]
			set = set[3:]
		default:
			found = b == set[0]
			set = set[1:]
		}
	}
	return found != negated
}

const lowerCaseBit = 'a' - 'A'

func isDigit(b byte) bool  { return b-'0' < 10 }
func isLetter(b byte) bool { return (b|lowerCaseBit)-'a' < 26 }

// inClass reports whether b matches a percent sign followed by class.
func inClass(b, class byte) (in bool) {
	switch class | lowerCaseBit {
	case 'a':
		in = isLetter(b)
	case 'c':
		in = b < ' ' || b == 0x7f
	case 'd':
		in = isDigit(b)
	case 'l':
		in = b-'a' < 26
	case 'p':
		in = b > ' ' && b < 0x7f && !isLetter(b) && !isDigit(b)
	case 's':
		in = strings.IndexByte(whitespace, b) >= 0
	case 'u':
		in = b-'A' < 26
	case 'w':
		in = isLetter(b) || isDigit(b)
	case 'x':
		in = isDigit(b) || (b|lowerCaseBit)-'a' < 6
	case 'z':
		in = b == 0
	default:
		return b == class
	}
	return in == (class&lowerCaseBit != 0)
}

package script

import (
	"fmt"
	"math"
	"strings"
)

// directive is a conversion of string.format, such as %-8.3f.
type directive struct {
	flags            string
	width, precision int // precision is -1 if absent
	verb             byte
}

var luaQuoter = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)

func stringFormat(c call) int {
	format := c.text(1)
	out := buffer{m: c.m}
	for arg := 2; ; {
		literal, rest, found := strings.Cut(format, "%")
		out.add(literal)
		if !found {
			return c.result(out.value())
		}
		format, found = strings.CutPrefix(rest, "%")
		if found {
			out.add("%")
			continue
		}
		c.require(arg <= c.GetTop(), arg, "no value")
		var d directive
		d, format = parseDirective(c, rest)
		out.add(d.format(c, arg))
		arg++
	}
}

// cutDigits parses up to limit leading digits.
func cutDigits(s string, limit int) (n int, rest string) {
	for ; limit > 0 && s != "" && isDigit(s[0]); limit-- {
		n = n*10 + int(s[0]-'0')
		s = s[1:]
	}
	return n, s
}

func parseDirective(c call, s string) (d directive, rest string) {
	rest = strings.TrimLeft(s, "-+ #0")
	d.flags = s[:len(s)-len(rest)]
	d.precision = -1
	if len(d.flags) > 5 {
		c.fail("invalid format (repeated flags)")
	}
	d.width, rest = cutDigits(rest, 2)
	if strings.HasPrefix(rest, ".") {
		d.precision, rest = cutDigits(rest[1:], 2)
	}
	if rest == "" {
		c.fail("invalid option '%%' to 'format'")
	}
	d.verb = rest[0]
	if isDigit(d.verb) {
		c.fail("invalid format (width or precision too long)")
	}
	return d, rest[1:]
}

func (d directive) format(c call, arg int) string {
	switch d.verb {
	case 'c':
		return d.pad(string([]byte{byte(c.integer(arg))}))
	case 'd', 'i':
		return d.sprintf('d', toInt64(c.number(arg)))
	case 'u':
		return d.sprintf('d', toUint64(c.number(arg)))
	case 'o', 'x', 'X':
		return d.sprintf(d.verb, toUint64(c.number(arg)))
	case 'e', 'E', 'f', 'g', 'G':
		n := c.number(arg)
		if math.IsInf(n, 0) || math.IsNaN(n) {
			return d.pad(formatNumber(n, 1))
		}
		if d.precision < 0 {
			d.precision = 6
		}
		return d.sprintf(d.verb, n)
	case 'q':
		c.m.alloc(4 * len(c.text(arg)))
		return `"` + luaQuoter.Replace(c.text(arg)) + `"`
	case 's':
		return d.pad(substring(c.text(arg), 1, d.precision))
	}
	c.fail("invalid option '%%%c' to 'format'", d.verb)
	return ""
}

func (d directive) sprintf(verb byte, n any) string {
	if d.precision < 0 {
		return fmt.Sprintf("%"+d.flags+"*"+string(verb), d.width, n)
	}
	return fmt.Sprintf("%"+d.flags+"*.*"+string(verb), d.width, d.precision, n)
}

// pad counts bytes, where package fmt would count runes.
func (d directive) pad(s string) string {
	padding := strings.Repeat(" ", max(0, d.width-len(s)))
	if strings.Contains(d.flags, "-") {
		return s + padding
	}
	return padding + s
}

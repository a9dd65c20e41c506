package script

import (
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

// jsonDecoder parses JSON as Lua CJSON does. Unlike encoding/json, it passes invalid UTF-8 through
// and accepts numbers such as 0x10 and inf.
type jsonDecoder struct {
	c     call
	input string
	next  int // offset after the token

	token  string // as error messages name it
	start  int
	scalar lua.LValue // the token's value, if it has one
}

var jsonPunctuation = [256]string{'{': "T_OBJ_BEGIN", '}': "T_OBJ_END", '[': "T_ARR_BEGIN", ']': "T_ARR_END", ':': "T_COLON", ',': "T_COMMA"}

func jsonDecode(c call) int {
	c.require(c.GetTop() == 1, 1, "expected 1 argument")
	d := jsonDecoder{c: c, input: c.text(1)}
	d.scan()
	v := d.value(0)
	d.expect("T_END", "the end")
	return c.result(v)
}

// expect consumes a token of the given kind.
func (d *jsonDecoder) expect(token, description string) {
	if d.token != token {
		d.c.fail("Expected %s but found %s at character %d", description, d.token, d.start+1)
	}
	d.scan()
}

func (d *jsonDecoder) value(depth int) lua.LValue {
	if v := d.scalar; v != nil {
		d.scan()
		return v
	}
	depth++
	if depth > min(d.c.m.json.decodeDepth, maxDataDepth) {
		d.c.fail("Found too many nested data structures (%d) at character %d", depth, d.next)
	}
	t := d.c.m.newTable(0)
	if d.token == "T_ARR_BEGIN" {
		d.scan()
		d.sequence("T_ARR_END", "comma or array end", func() { d.c.m.extend(t, d.value(depth)) })
		return t
	}
	d.expect("T_OBJ_BEGIN", "value")
	d.sequence("T_OBJ_END", "comma or object end", func() {
		key := d.scalar
		d.expect("T_STRING", "object key string")
		d.expect("T_COLON", "colon")
		d.c.rawSet(t, key, d.value(depth))
	})
	return t
}

func (d *jsonDecoder) sequence(end, description string, element func()) {
	if d.token != end {
		for element(); d.token == "T_COMMA"; element() {
			d.scan()
		}
	}
	d.expect(end, description)
}

func (d *jsonDecoder) scan() {
	d.c.m.step(1)
	rest := strings.TrimLeft(d.input[d.next:], " \t\r\n")
	d.start = len(d.input) - len(rest)
	switch {
	case rest == "":
		d.found("T_END", nil, 0)
	case jsonPunctuation[rest[0]] != "":
		d.found(jsonPunctuation[rest[0]], nil, 1)
	case rest[0] == '"':
		d.scanString()
	case strings.HasPrefix(rest, "true"):
		d.found("T_BOOLEAN", lua.LTrue, 4)
	case strings.HasPrefix(rest, "false"):
		d.found("T_BOOLEAN", lua.LFalse, 5)
	case strings.HasPrefix(rest, "null"):
		d.found("T_NULL", jsonNull{}, 4)
	default:
		d.scanNumber(rest)
	}
}

func (d *jsonDecoder) found(token string, scalar lua.LValue, length int) {
	d.token = token
	d.scalar = scalar
	d.next = d.start + length
}

func (d *jsonDecoder) scanNumber(text string) {
	if end := strings.IndexAny(text, ",:[]{}\" \t\r\n"); end >= 0 {
		text = text[:end]
	}
	switch n, ok := parseNumber(text); {
	case ok && text[0] != '.' && (d.c.m.json.decodeInvalid == lua.LTrue || json.Valid([]byte(text))):
		d.found("T_NUMBER", lua.LNumber(n), len(text))
	case text[0] == '-' || isDigit(text[0]):
		d.found("invalid number", nil, 0)
	default:
		d.found("invalid token", nil, 0)
	}
}

func (d *jsonDecoder) scanString() {
	out := buffer{m: d.c.m}
	for i := d.start + 1; ; {
		n := strings.IndexAny(d.input[i:], `"\`)
		if n < 0 {
			d.start = len(d.input)
			d.found("unexpected end of string", nil, 0)
			return
		}
		out.add(d.input[i : i+n])
		i += n
		if d.input[i] == '"' {
			d.found("T_STRING", out.value(), i+1-d.start)
			return
		}
		r, length, problem := unescapeJSON(d.input[i:])
		if problem != "" {
			d.start = i
			d.found(problem, nil, 0)
			return
		}
		out.add(string(r))
		i += length
	}
}

func unescapeJSON(s string) (r rune, length int, problem string) {
	if !strings.HasPrefix(s, `\u`) {
		if i := strings.Index(jsonEscapes, substring(s, 2, 2)); i >= 0 && len(s) > 1 {
			return rune(jsonEscaped[i]), 2, ""
		}
		return 0, 0, "invalid escape code"
	}
	r = codeUnit(s)
	if utf16.IsSurrogate(r) {
		r = utf16.DecodeRune(r, codeUnit(s[6:]))
		if r != utf8.RuneError {
			return r, 12, ""
		}
	} else if r >= 0 {
		return r, 6, ""
	}
	return 0, 0, "invalid unicode escape code"
}

// codeUnit parses a leading \uXXXX, or returns -1.
func codeUnit(s string) rune {
	if len(s) >= 6 && s[:2] == `\u` {
		if n, err := strconv.ParseUint(s[2:6], 16, 16); err == nil {
			return rune(n)
		}
	}
	return -1
}

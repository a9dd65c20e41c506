package script

import (
	"fmt"
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// maxDataDepth limits the nesting of JSON and MessagePack, whatever a script configures.
const maxDataDepth = 4000

// jsonNull is cjson.null.
type jsonNull struct{}

func (jsonNull) String() string       { return "userdata: (nil)" }
func (jsonNull) Type() lua.LValueType { return lua.LTUserData }

// jsonSettings are the options of Lua CJSON. They last for one run.
type jsonSettings struct {
	encodeDepth, decodeDepth, precision                     int
	sparseRatio, sparseSafe                                 int
	sparseConvert, encodeInvalid, decodeInvalid, keepBuffer lua.LValue // true, false or "null"
}

var defaultJSONSettings = jsonSettings{
	encodeDepth: 1000, decodeDepth: 1000, precision: 14, sparseRatio: 2, sparseSafe: 10,
	sparseConvert: lua.LFalse, encodeInvalid: lua.LFalse, decodeInvalid: lua.LTrue, keepBuffer: lua.LTrue,
}

func jsonLibrary() library {
	const most = math.MaxInt32
	return library{functions{
		"encode": jsonEncode, "decode": jsonDecode,

		"encode_max_depth":        func(c call) int { return c.result(c.integerSetting(1, &c.m.json.encodeDepth, 1, most)) },
		"decode_max_depth":        func(c call) int { return c.result(c.integerSetting(1, &c.m.json.decodeDepth, 1, most)) },
		"encode_number_precision": func(c call) int { return c.result(c.integerSetting(1, &c.m.json.precision, 1, 14)) },
		"encode_invalid_numbers":  func(c call) int { return c.result(c.switchSetting(&c.m.json.encodeInvalid)) },
		"decode_invalid_numbers":  func(c call) int { return c.result(c.switchSetting(&c.m.json.decodeInvalid)) },
		"encode_keep_buffer":      func(c call) int { return c.result(c.switchSetting(&c.m.json.keepBuffer)) },
		"encode_sparse_array": func(c call) int {
			s := &c.m.json
			return c.results(c.switchSetting(&s.sparseConvert), c.integerSetting(2, &s.sparseRatio, 0, most), c.integerSetting(3, &s.sparseSafe, 0, most))
		},
	}, map[string]lua.LValue{"null": jsonNull{}, "_NAME": lua.LString("cjson"), "_VERSION": lua.LString("2.1.0")}}
}

func (c call) integerSetting(arg int, setting *int, low, high int) lua.LValue {
	n := c.integerOr(arg, *setting)
	c.require(n >= low && n <= high, arg, fmt.Sprintf("expected integer between %d and %d", low, high))
	*setting = n
	return lua.LNumber(n)
}

func (c call) switchSetting(setting *lua.LValue) lua.LValue {
	switch v := c.Get(1); v {
	case lua.LNil:
	case lua.LTrue, lua.LString("on"):
		*setting = lua.LTrue
	case lua.LFalse, lua.LString("off"):
		*setting = lua.LFalse
	default:
		c.require(v == lua.LString("null") && setting == &c.m.json.encodeInvalid, 1, "invalid option '"+c.text(1)+"'")
		*setting = v
	}
	return *setting
}

// The bytes with a short escape sequence, and the letters of those sequences.
const jsonEscaped, jsonEscapes = "\"\\/\b\f\n\r\t", `"\/bfnrt`

type jsonEncoder struct {
	buffer
	c call
}

func jsonEncode(c call) int {
	c.require(c.GetTop() == 1, 1, "expected 1 argument")
	e := jsonEncoder{buffer{m: c.m}, c}
	e.encode(c.Get(1), 0)
	return c.result(e.value())
}

func (e *jsonEncoder) encode(v lua.LValue, depth int) {
	switch v := v.(type) {
	case *lua.LNilType, jsonNull:
		e.add("null")
	case lua.LBool:
		e.add(v.String())
	case lua.LNumber:
		e.add(e.number(float64(v)))
	case lua.LString:
		e.quote(string(v))
	case *lua.LTable:
		e.table(v, depth+1)
	default:
		e.c.fail("Cannot serialise %s: type not supported", v.Type())
	}
}

func (e *jsonEncoder) number(n float64) string {
	if math.IsInf(n, 0) || math.IsNaN(n) {
		switch e.m.json.encodeInvalid {
		case lua.LFalse:
			e.c.fail("Cannot serialise number: must not be NaN or Inf")
		case lua.LString("null"):
			return "null"
		}
	}
	return formatNumber(n, e.m.json.precision)
}

func (e *jsonEncoder) quote(s string) {
	e.add(`"`)
	copied := 0
	for i := range len(s) {
		b := s[i]
		if b >= ' ' && b != '"' && b != '\\' && b != '/' && b != 0x7f {
			continue
		}
		e.add(s[copied:i])
		copied = i + 1
		if short := strings.IndexByte(jsonEscaped, b); short >= 0 {
			e.addBytes('\\', jsonEscapes[short])
		} else {
			e.add(fmt.Sprintf(`\u%04x`, b))
		}
	}
	e.add(s[copied:])
	e.add(`"`)
}

func (e *jsonEncoder) table(t *lua.LTable, depth int) {
	settings := &e.m.json
	if depth > min(settings.encodeDepth, maxDataDepth) {
		e.c.fail("Cannot serialise, excessive nesting (%d)", depth)
	}
	count, length := e.m.survey(t)
	sparse := settings.sparseRatio > 0 && length > max(count*settings.sparseRatio, settings.sparseSafe)
	if sparse && settings.sparseConvert == lua.LFalse {
		e.c.fail("Cannot serialise table: excessively sparse array")
	}
	if sparse || length <= 0 {
		e.object(t, depth)
		return
	}
	for i, separator := 1, "["; i <= length; i, separator = i+1, "," {
		e.add(separator)
		e.encode(item(t, i), depth)
	}
	e.add("]")
}

func (e *jsonEncoder) object(t *lua.LTable, depth int) {
	e.add("{")
	separator := ""
	for key, v := range e.m.entries(t) {
		e.add(separator)
		switch key := key.(type) {
		case lua.LString:
			e.quote(string(key))
		case lua.LNumber:
			e.quote(e.number(float64(key)))
		default:
			e.c.fail("Cannot serialise %s: table key must be a number or string", key.Type())
		}
		e.add(":")
		e.encode(v, depth)
		separator = ","
	}
	e.add("}")
}

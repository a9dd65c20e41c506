package ingest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// This file splits JSON that encoding/json has validated, without copying it. The text may be cut off.

const jsonSpace = " \t\r\n"

// object is the fields of a JSON object, in order and with any duplicates.
type object []field

type field struct {
	name  []byte // decoded
	value json.RawMessage
}

// parseObject appends the fields of the object at the start of text to o. It appends none for any other value.
func parseObject(o object, text []byte) object {
	rest, more := cutByte(text, '{')
	for more {
		var name, value []byte
		name, rest = cutValue(rest)
		rest, more = cutByte(rest, ':')
		value, rest = cutValue(rest)
		if !more || !isString(name) || len(value) == 0 {
			break
		}
		o = append(o, field{unquote(name), value})
		rest, more = cutByte(rest, ',')
	}
	return o
}

// cutByte removes white space and c from the start of text, and reports whether c was there.
func cutByte(text []byte, c byte) (rest []byte, found bool) {
	return bytes.CutPrefix(bytes.TrimLeft(text, jsonSpace), []byte{c})
}

// cutValue splits text after its first value.
func cutValue(text []byte) (value, rest []byte) {
	text = bytes.TrimLeft(text, jsonSpace)
	depth := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			i = closingQuote(text, i)
		case c == '{' || c == '[':
			depth++
		case depth > 0 && (c == '}' || c == ']'):
			depth--
		case depth == 0 && (c <= ' ' || c == ',' || c == '}' || c == ']'):
			return text[:i], text[i:]
		default:
			continue
		}
		if depth == 0 && i < len(text) {
			return text[:i+1], text[i+1:]
		}
	}
	return text, nil
}

// closingQuote returns the index of the quote that closes the string at start, or len(text).
func closingQuote(text []byte, start int) int {
	for i := start + 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i
		}
	}
	return len(text)
}

func isString(value []byte) bool { return len(value) >= 2 && value[0] == '"' }

// unquote decodes a JSON string. The result may share its memory.
func unquote(value []byte) []byte {
	if bytes.IndexByte(value, '\\') >= 0 {
		var text string
		if json.Unmarshal(value, &text) == nil {
			return []byte(text)
		}
	}
	return value[1 : len(value)-1]
}

// appendEscaped appends UTF-8 text as the content of a JSON string.
func appendEscaped(out, text []byte) []byte {
	const hex = "0123456789abcdef"
	for _, c := range text {
		switch {
		case c == '"' || c == '\\':
			out = append(out, '\\', c)
		case c == '\n':
			out = append(out, `\n`...)
		case c == '\r':
			out = append(out, `\r`...)
		case c == '\t':
			out = append(out, `\t`...)
		case c < ' ':
			out = append(out, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			out = append(out, c)
		}
	}
	return out
}

// find returns the value of the only field with a name, or nil. With nested, a dot reaches into an object, unless a
// field has that exact name.
func (o object) find(name string, nested bool) (value json.RawMessage, err error) {
	for _, f := range o {
		if string(f.name) != name {
			continue
		}
		if value != nil {
			return nil, fmt.Errorf("duplicate field %q", name)
		}
		value = f.value
	}
	for dot := len(name) - 1; nested && dot >= 0 && value == nil && err == nil; dot-- {
		if name[dot] != '.' {
			continue
		}
		var outer json.RawMessage
		if outer, err = o.find(name[:dot], false); outer != nil {
			value, err = parseObject(nil, outer).find(name[dot+1:], true)
		}
	}
	return value, err
}

// get is like find, but a missing field is an error.
func (o object) get(name string, nested bool) (json.RawMessage, error) {
	value, err := o.find(name, nested)
	if value == nil && err == nil {
		return nil, fmt.Errorf("no field %q; the record has %s", name, o.describe())
	}
	return value, err
}

// has reports whether the object has one of the names.
func (o object) has(names ...string) bool {
	return slices.ContainsFunc(o, func(f field) bool { return slices.Contains(names, string(f.name)) })
}

// anyCase returns the value of the first field that has one of the names in any letter case, or nil.
func (o object) anyCase(names ...string) json.RawMessage {
	for _, f := range o {
		if slices.Contains(names, strings.ToLower(string(f.name))) {
			return f.value
		}
	}
	return nil
}

// only reports whether the object has no other names, in any letter case.
func (o object) only(names ...string) bool {
	return !slices.ContainsFunc(o, func(f field) bool { return !slices.Contains(names, strings.ToLower(string(f.name))) })
}

// describe lists the names of the fields, for a message.
func (o object) describe() string {
	if len(o) == 0 {
		return "no fields"
	}
	return QuoteNames(len(o), func(i int) string { return string(o[i].name) })
}

// QuoteNames lists the first of count names, for a message.
func QuoteNames(count int, name func(int) string) string {
	const most = 30
	var names []string
	for i := range min(most, count) {
		names = append(names, fmt.Sprintf("%.64q", name(i)))
	}
	if count > most {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}

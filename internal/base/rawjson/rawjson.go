// Package rawjson splits and writes JSON text without decoding it. It does not validate: for JSON that is cut off it
// returns what is there, and for invalid JSON the result is unspecified.
package rawjson

import (
	"bytes"
	"encoding/json"
	"iter"
)

// Fields iterates over the members of an object, and over none of any other value. Each name is decoded, and each value
// is JSON. It avoids [json.Decoder.Token], which would take longer than decoding the object.
func Fields(object []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		rest, isObject := bytes.CutPrefix(trimSeparators(object), []byte("{"))
		if !isObject {
			return
		}
		for {
			var name, value []byte
			name, rest = cutValue(rest)
			value, rest = cutValue(rest)
			if !IsString(name) || len(value) == 0 || !yield(Unquote(name), value) {
				return
			}
		}
	}
}

// Elements iterates over the elements of an array, and over none of any other value.
func Elements(array []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		rest, isArray := bytes.CutPrefix(trimSeparators(array), []byte("["))
		if !isArray {
			return
		}
		for {
			var element []byte
			element, rest = cutValue(rest)
			if len(element) == 0 || !yield(element) {
				return
			}
		}
	}
}

// IsString reports whether a value is a string.
func IsString(value []byte) bool { return len(value) >= 2 && value[0] == '"' }

// IsNumber reports whether a value is a number. Further text may follow the value.
func IsNumber(value []byte) bool {
	if len(value) == 0 {
		return false
	}
	isDigit := '0' <= value[0] && value[0] <= '9'
	return isDigit || value[0] == '-'
}

// Unquote decodes a string. The result may share its memory.
func Unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // The caller has validated the JSON.
	return []byte(text)
}

// AppendEscaped appends text, which is UTF-8, as the content of a string.
func AppendEscaped(dst, text []byte) []byte {
	const hex = "0123456789abcdef"
	plain := 0
	for i, c := range text {
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		dst = append(dst, text[plain:i]...)
		plain = i + 1
		switch c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\n':
			dst = append(dst, '\\', 'n')
		case '\r':
			dst = append(dst, '\\', 'r')
		case '\t':
			dst = append(dst, '\\', 't')
		default:
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&0xf])
		}
	}
	return append(dst, text[plain:]...)
}

// cutValue splits off the next name or value. It is empty at the end of the enclosing object or array.
func cutValue(doc []byte) (value, rest []byte) {
	doc = trimSeparators(doc)
	depth := 0
	for i := 0; i < len(doc); i++ {
		switch c := doc[i]; {
		case c == '"':
			i = closingQuote(doc, i)
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
			if depth < 0 {
				return doc[:i], doc[i:]
			}
		case depth == 0 && isSeparator(c):
			return doc[:i], doc[i:]
		}
	}
	return doc, nil
}

func closingQuote(doc []byte, opening int) int {
	i := opening + 1
	for i < len(doc) && doc[i] != '"' {
		if doc[i] == '\\' {
			i++
		}
		i++
	}
	return i
}

func trimSeparators(doc []byte) []byte {
	for len(doc) > 0 && isSeparator(doc[0]) {
		doc = doc[1:]
	}
	return doc
}

func isSeparator(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

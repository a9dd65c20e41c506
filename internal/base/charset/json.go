package charset

import (
	"bytes"
	"encoding/json"
	"regexp"
	"unicode/utf16"
	"unicode/utf8"
)

// AppendASCII appends JSON with its non-ASCII characters escaped. doc may be any part of a document that
// splits no character.
func AppendASCII(dst, doc []byte) []byte {
	const hex = "0123456789abcdef"
	var units [2]uint16
	copied := 0
	for i := 0; i < len(doc); {
		if doc[i] < utf8.RuneSelf {
			i++
			continue
		}
		dst = append(dst, doc[copied:i]...)
		r, size := utf8.DecodeRune(doc[i:])
		for _, u := range utf16.AppendRune(units[:0], r) {
			dst = append(dst, '\\', 'u', hex[u>>12], hex[u>>8&0xf], hex[u>>4&0xf], hex[u&0xf])
		}
		i += size
		copied = i
	}
	return append(dst, doc[copied:]...)
}

// escapes matches a run of \u escapes. It also matches an escaped backslash, which must not start one.
var escapes = regexp.MustCompile(`\\\\|(\\u[0-9a-f]{4})+`)

// FromASCII reverses AppendASCII, so that a document has only the escapes that [json.Marshal] writes.
func FromASCII(doc []byte) []byte {
	if !bytes.Contains(doc, []byte(`\u`)) {
		return doc
	}
	return escapes.ReplaceAllFunc(doc, func(run []byte) []byte {
		var text string
		_ = json.Unmarshal([]byte(`"`+string(run)+`"`), &text) // Every match is a valid string.
		quoted, _ := json.Marshal(text)
		return quoted[1 : len(quoted)-1]
	})
}

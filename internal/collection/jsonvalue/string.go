// Package jsonvalue converts collections, commands and replies to and from the JSON of the HTTP API.
// No conversion loses a byte:
//
//   - A string is a JSON string if [IsText], and otherwise {"b64":"..."}.
//   - A float is a number, or "inf", "-inf" or "nan".
//   - A hash or map is an object. If a name is not text, or the only name is b64 or error, it is an
//     array of [name, value] pairs instead.
//   - A list or set is an array, and a sorted set an array of [member, score] pairs.
//   - A stream is an array of objects, one for each stored element.
//   - An error inside a reply is {"error":"..."}.
//
// The parsers expect valid UTF-8 without unpaired surrogates, which encoding/json would replace.
package jsonvalue

import (
	"encoding/base64"
	"math"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// The names of the objects that stand for a scalar.
const (
	binaryTag = "b64"
	errorTag  = "error"
)

// fitsObject reports whether name can be a name in an object of size members.
func fitsObject(name []byte, size int) bool {
	looksTagged := size <= 1 && (string(name) == binaryTag || string(name) == errorTag)
	return utf8.Valid(name) && !looksTagged
}

// IsText reports whether data is written as a JSON string and not as base64. It must be UTF-8. Above 1 MiB,
// at most a fifth may be control characters, each of which takes six bytes: a sparse bitmap is UTF-8 too.
func IsText(data []byte) bool {
	controls := 0
	if len(data) > 1<<20 {
		for _, c := range data {
			if c < ' ' && c != '\n' && c != '\r' && c != '\t' {
				controls++
			}
		}
	}
	return controls <= len(data)/5 && utf8.Valid(data)
}

func appendString(dst, data []byte) []byte {
	if IsText(data) {
		return AppendText(dst, data)
	}
	dst = append(dst, `{"`+binaryTag+`":"`...)
	return append(base64.StdEncoding.AppendEncode(dst, data), `"}`...)
}

func appendFloat(dst []byte, f float64) []byte {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return append(resp.AppendDouble(append(dst, '"'), f), '"')
	}
	return resp.AppendDouble(dst, f)
}

// AppendText appends text, which is UTF-8, as a JSON string.
func AppendText(dst, text []byte) []byte {
	dst = append(dst, '"')
	dst = rawjson.AppendEscaped(dst, text)
	return append(dst, '"')
}

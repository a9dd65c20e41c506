// Package strictjson refuses JSON of which encoding/json would silently ignore a part: data after the value, and
// the earlier values of a repeated field.
package strictjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
)

// Decode is like [json.Unmarshal] into a struct or a slice of structs, but also refuses unknown fields, and what
// [CheckRepeats] refuses.
func Decode(doc []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(doc))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return err
	}
	if err := CheckEnd(d); err != nil {
		return err
	}
	return CheckRepeats(doc)
}

// CheckEnd returns an error unless only white space is left. [json.Decoder.More] cannot tell that, because it is
// also false before a closing bracket.
func CheckEnd(d *json.Decoder) error {
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected data after the JSON value")
	}
	return nil
}

// CheckRepeats returns an error if a field replaces a different, non-null value of the same field. Like
// encoding/json, it ignores the case of names. doc must be valid JSON: an object, or an array of objects.
//
// Each name is compared with all different names before it, so refuse unknown fields first, or limit the size of doc.
func CheckRepeats(doc []byte) error {
	doc = trimSeparators(doc)
	if !bytes.HasPrefix(doc, []byte("[")) {
		return checkObject(doc)
	}
	element, rest := cutValue(doc[1:])
	for i := 0; len(element) > 0; i++ {
		if err := checkObject(element); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
		element, rest = cutValue(rest)
	}
	return nil
}

// CountValues returns the number of non-null fields in a valid JSON object, including repeated ones.
func CountValues(object []byte) int {
	count := 0
	for f := range fields(object) {
		if !f.isNull() {
			count++
		}
	}
	return count
}

func checkObject(object []byte) error {
	seen := make([]field, 0, 8)
	for f := range fields(object) {
		earlier := slices.IndexFunc(seen, func(s field) bool { return bytes.EqualFold(s.name, f.name) })
		switch {
		case earlier >= 0 && !bytes.Equal(seen[earlier].value, f.value):
			return fmt.Errorf("field %.64q is given twice, with different values", f.name)
		case earlier < 0 && !f.isNull():
			seen = append(seen, f)
		}
	}
	return nil
}

// field is a member of an object. Its name is decoded, and its value is JSON.
type field struct{ name, value []byte }

func (f field) isNull() bool { return string(f.value) == "null" }

// fields iterates over the members of valid JSON, and over none if it is not an object. It avoids
// [json.Decoder.Token], which would take longer than decoding the object.
func fields(object []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		rest, isObject := bytes.CutPrefix(trimSeparators(object), []byte("{"))
		if !isObject {
			return
		}
		for {
			var name, value []byte
			name, rest = cutValue(rest)
			value, rest = cutValue(rest)
			if len(value) == 0 || !yield(field{unquote(name), value}) {
				return
			}
		}
	}
}

func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // The JSON is valid.
	return []byte(text)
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

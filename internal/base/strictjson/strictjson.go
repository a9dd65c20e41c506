// Package strictjson refuses JSON of which encoding/json would silently ignore a part: data after the value, and
// the earlier values of a repeated field.
package strictjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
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
	if !bytes.HasPrefix(bytes.TrimSpace(doc), []byte("[")) {
		return checkObject(doc)
	}
	i := 0
	for element := range rawjson.Elements(doc) {
		if err := checkObject(element); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
		i++
	}
	return nil
}

// CountValues returns the number of non-null fields in a valid JSON object, including repeated ones.
func CountValues(object []byte) int {
	count := 0
	for name, value := range rawjson.Fields(object) {
		f := field{name, value}
		if !f.isNull() {
			count++
		}
	}
	return count
}

func checkObject(object []byte) error {
	seen := make([]field, 0, 8)
	for name, value := range rawjson.Fields(object) {
		f := field{name, value}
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

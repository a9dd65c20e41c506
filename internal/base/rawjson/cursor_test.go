package rawjson

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
)

// decode reads the next value as encoding/json does into an any.
func decode(c *Cursor) any {
	switch {
	case c.AtObject():
		object := map[string]any{}
		for name := range c.Names() {
			object[string(name)] = decode(c)
		}
		return object
	case c.AtArray():
		array := []any{}
		for range c.Indexes() {
			array = append(array, decode(c))
		}
		return array
	}
	var scalar any
	_ = json.Unmarshal(c.Value(), &scalar) // An error leaves nil, which the comparison finds.
	return scalar
}

func FuzzCursorReadsWhatEncodingJSONReads(f *testing.F) {
	for _, doc := range []string{`{}`, ` 7 `, `[[],{},[{"a":1}]]`, ` { "a" : [1, {"b":"]\""}] , "\u0062":null,"":"\\"} `} {
		f.Add([]byte(doc))
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		doc = bytes.ToValidUTF8(doc, nil)
		var want any
		if json.Unmarshal(doc, &want) != nil {
			return
		}
		c := NewCursor(doc)
		if got := decode(&c); !reflect.DeepEqual(got, want) || c.Len() != 0 {
			t.Errorf("%s: got %v with %d bytes left, want %v", doc, got, c.Len(), want)
		}
	})
}

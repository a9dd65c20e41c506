package rawjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestFieldsOfWholeAndCutOffObjects(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		` { "a" : "}\"" , "\u0062":[1,{"c":2}],"a":-1e9 } {"d":1}`: `a="}\"" b=[1,{"c":2}] a=-1e9`,
		`{"a":1,"b":[{"c"`:   `a=1 b=[{"c"`,
		`{"a":1,"b`:          `a=1`,
		`{"a":{}` + "\n{} 1": `a={}`,
		`[{"a":1}]`:          ``,
	} {
		var got []string
		for name, value := range Fields([]byte(in)) {
			got = append(got, fmt.Sprintf("%s=%s", name, value))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %s", in, got, want)
		}
	}
}

func FuzzFieldsAreThoseOfEncodingJSON(f *testing.F) {
	for _, doc := range []string{`{}`, `7`, `[{"a":1}]`, ` { "a" : [1, {"b":"]"}] , "\u0061":null,"":"\\"}`} {
		f.Add([]byte(doc))
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		doc = bytes.ToValidUTF8(doc, nil)
		if !json.Valid(doc) {
			return
		}
		var want map[string]json.RawMessage
		_ = json.Unmarshal(doc, &want) // Only an object has fields.
		got := map[string][]byte{}
		for name, value := range Fields(doc) {
			got[string(name)] = value
		}
		for name, value := range want {
			if !bytes.Equal(got[name], value) {
				t.Errorf("%s: field %q is %s, want %s", doc, name, got[name], value)
			}
		}
		if len(got) != len(want) {
			t.Errorf("%s: got %d fields, want %d", doc, len(got), len(want))
		}
	})
}

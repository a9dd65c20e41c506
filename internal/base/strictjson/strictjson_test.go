package strictjson

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func TestDecodeRefusesOnlyWhatWouldBeIgnored(t *testing.T) {
	t.Parallel()
	for doc, want := range map[string]string{
		" [ { \"key\" : 1 , \"b\" : 2 } ]\r\n": "",

		`[]`:                              "",
		`[{},null,{"key":1},{"key":2}]`:   "",
		`[{"key":[1],"key":[1]}]`:         "",
		`[{"key":null,"key":1}]`:          "",
		`[{"key":{"key":1},"b":"key"}]`:   "",
		`[{"key":"\",\"key\":\\","b":1}]`: "",
		`[{"c":1}]`:                       "unknown field",
		`[{}]]`:                           "after the JSON value",
		`[{}]}junk`:                       "after the JSON value",
		`[{}] [{}]`:                       "after the JSON value",
		`[{},{"key":1,"b":"}","key":2}]`:  `element 1: field "key" is given twice`,
		`[{"key":1,"KEY":2}]`:             "given twice",
		`[{"key":1,"\u212aey":2}]`:        "given twice",
		`[{"key":1,"key":null}]`:          "given twice",
	} {
		var into []struct{ Key, B any }
		err := Decode([]byte(doc), &into)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", doc, err, want)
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
		for f := range fields(doc) {
			got[string(f.name)] = f.value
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

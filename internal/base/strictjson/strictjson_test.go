package strictjson

import (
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

package jsonfile

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/ingest/ingesttest"
)

// Each object has the field v, which is selected as the value.
var objectTemplates = []struct{ template, in, want string }{
	{"users/{id}", `{"id":1.50,"v":""}`, "1: users/1.50="},
	{`{{{a}}}"\{b}`, `{"a":"é\n","b":"\"","v":""}`, "1: {é\n}\"\\\"="},
	{"{_id.$oid}", `{"_id":{"$oid":"65ab"},"v":""}`, "1: 65ab="},
	{"{a.b}", `{"a":{"b":"nested"},"a.b":"exact","v":""}`, "1: exact="},
	{"{a.b.c}", `{"a":{"b.c":"x"},"v":""}`, "1: x="},
	{"{a.b.c}", `{"a.b":{"d":"x"},"a":{"b":{"c":"y"}},"v":""}`, "1: y="},
	{"{a}/{b}", `{"a":"","b":"x","v":""}`, "1: /x="},
	{"users/{a}", `{"a":"","v":""}`, `1! field "a" is empty, but the key needs it`},
	{"{a}/{b}", `{"a":1,"v":""}`, `1! no field "b"; the record has "a", "v"`},
	{"{n}", `{"a":{"n":1},"b":{"n":2},"v":""}`, `1! no field "n"; the record has "a", "b", "v"`},
	{"{a.b}", `{"a":[{"b":1}],"v":""}`, `1! no field "a.b"; the record has "a", "v"`},
	{"{a.b}", `{"a":{"b":1,"b":2},"v":""}`, `1! duplicate field "b"`},
	{"u/{a}", `{"a":true,"v":""}`, `1! field "a" is true, but a key must be a string or a number`},
	{"u/{a}", `{"a":{"$n":1},"v":""}`, `1! field "a" is {"$n":1}, but a key must be a string or a number`},
}

func TestTemplateBuildsKeysOfObjects(t *testing.T) {
	t.Parallel()
	for _, test := range objectTemplates {
		got, err := ingesttest.Read(selectObjects(test.in, "", Fields{Key: ingesttest.Template(t, test.template), Value: "v"}))
		if got != test.want || err != nil {
			t.Errorf("%s of %s: got %q, %v, want %q", test.template, test.in, got, err, test.want)
		}
	}
}

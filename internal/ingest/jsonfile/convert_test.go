package jsonfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

var foreignJSON = []struct {
	content  Content
	in, want string
}{
	{Object, `{"a":"<1>", "b": {"c": 12345678901234567890}, "d":null}`,
		`{"key":"a","value":"<1>"}
{"content_type":"application/json","key":"b","value":"{\"c\":12345678901234567890}"}
{"content_type":"application/json","key":"d","value":"null"}
`},
	{Consul, `[{"key":"a","flags":7,"value":"ZGIx"},{"key":"dir/","flags":0,"value":""}]`,
		`{"key":"a","value":"db1"}` + "\n" + `{"key":"dir/","value":""}` + "\n"},
	{Consul, `[{"LockIndex":0,"Key":"a","Flags":0,"Value":null,"CreateIndex":3,"ModifyIndex":3}]`,
		`{"key":"a","value":""}` + "\n"},
	{Etcd, `{"count":2,"header":{"revision":"2"},"kvs":[{"key":"/w==","value":"AP8=","lease":"9"}],"more":true}`,
		`{"key_b64":"/w==","value":null,"value_b64":"AP8="}` + "\n"},
	{Etcd, `{"header":{"revision":1}}`, ""},
	{Consul, `{"key":"a","flags":1,"value":"ZGIx"}`, `{"key":"a","value":"db1"}` + "\n"},
	{Etcd, `{"key":"YQ==","version":1,"value":"ZGIx"}`, `{"key_b64":"YQ==","value":"db1"}` + "\n"},
	{Etcd, `[{"key":"YQ==","value":"ZGIx"}]`, `{"key_b64":"YQ==","value":"db1"}` + "\n"},
}

func TestConvertsForeignJSON(t *testing.T) {
	t.Parallel()
	for _, test := range foreignJSON {
		got, err := io.ReadAll(Convert(iotest.OneByteReader(strings.NewReader(test.in)), test.content))
		if string(got) != test.want || err != nil {
			t.Errorf("%s: got %s, %v", test.in, got, err)
		}
		for end := 1; end < len(test.in); end++ {
			if got, err := io.ReadAll(Convert(strings.NewReader(test.in[:end]), test.content)); err == nil {
				t.Errorf("%s was read as %q", test.in[:end], got)
			}
		}
	}
}

func FuzzConvert(f *testing.F) {
	for _, test := range foreignJSON {
		f.Add(test.in)
	}
	f.Fuzz(func(t *testing.T, in string) {
		for _, content := range []Content{Object, Consul, Etcd} {
			c := Convert(strings.NewReader(in), content)
			got, err := io.ReadAll(c)
			if strings.Count(string(got), "\n") != c.records {
				t.Errorf("%q as %s: %d records in %q", in, content, c.records, got)
			}
			// A doubt only ends the records early.
			checked, _, doubt := convertWith(in, content, Consent{})
			if doubt == nil && (strings.Count(checked, "\n") != c.records || err != nil) {
				t.Errorf("%q as %s: got %q, but %q and %v without checks", in, content, checked, got, err)
			}
		}
	})
}

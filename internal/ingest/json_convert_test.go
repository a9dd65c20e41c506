package ingest

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

var foreignJSON = []struct {
	dialect            Dialect
	in, want, warnings string
}{
	{Object, `{"a":"<1>", "b": {"c": 12345678901234567890}, "d":null}`,
		`{"key":"a","value":"<1>"}
{"content_type":"application/json","key":"b","value":"{\"c\":12345678901234567890}"}
{"content_type":"application/json","key":"d","value":"null"}
`, ""},
	{Consul, `[{"key":"a","flags":7,"value":"ZGIx"},{"key":"dir/","flags":0,"value":""}]`,
		`{"key":"a","value":"db1"}` + "\n" + `{"key":"dir/","value":""}` + "\n", "dropped the flags of 1 key"},
	{Consul, `[{"LockIndex":0,"Key":"a","Flags":0,"Value":null,"CreateIndex":3,"ModifyIndex":3}]`,
		`{"key":"a","value":""}` + "\n", "dropped the indexes of 1 key"},
	{Etcd, `{"count":2,"header":{"revision":"2"},"kvs":[{"key":"/w==","value":"AP8=","lease":"9"}],"more":true}`,
		`{"key_b64":"/w==","value":null,"value_b64":"AP8="}` + "\n",
		"dropped the leases of 1 key, which will not expire|the input is only a part of etcd's keys; export them without --limit"},
	{Etcd, `{"header":{"revision":1}}`, "", ""},
}

func TestConvertsForeignJSON(t *testing.T) {
	t.Parallel()
	for _, test := range foreignJSON {
		dialect, err := DetectDialect(iotest.OneByteReader(strings.NewReader(test.in)))
		if dialect != test.dialect || err != nil {
			t.Errorf("%s: detected %q, %v", test.in, dialect, err)
		}
		c := Convert(iotest.OneByteReader(strings.NewReader(test.in)), test.dialect)
		got, err := io.ReadAll(c)
		if string(got) != test.want || err != nil || strings.Join(c.Warnings(), "|") != test.warnings {
			t.Errorf("%s: got %s, %v, warnings %q", test.in, got, err, c.Warnings())
		}
		for end := 1; end < len(test.in); end++ {
			if got, err := io.ReadAll(Convert(strings.NewReader(test.in[:end]), test.dialect)); err == nil {
				t.Errorf("%s was read as %q", test.in[:end], got)
			}
		}
	}
}

func TestDoubtfulJSONIsNotConverted(t *testing.T) {
	t.Parallel()
	for in, wantErr := range map[string]string{
		`{"key":"a","value":"ZGIx"}`:                       "",
		`[{"key":"a","value":"ZGIx"}]`:                     "",
		`[{"key":"a","value":"ZGIx","flags":1,"ttl":"1"}]`: "",
		`{"Key":"a","vaule":"1"}`:                          "",
		`{"id":1,"name":"a"}` + "\n" + `{"id":2}`:          "",
		`{"a":"1","b":`:                                    "unexpected EOF",
		`{"a":"1","caf` + "\xe9" + `":"2"}`:                "not UTF-8",
		`{"a":"1",}`:                                       "invalid character",
		`{"action":"get","node":{"key":"/a"}}`:             "v2 API",
		`{"data":[{"key":"a","value":"1"}]}`:               `member "data"`,
	} {
		dialect, err := DetectDialect(strings.NewReader(in))
		if dialect != Records || (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: %q, %v", in, dialect, err)
		}
	}
}

func FuzzConvert(f *testing.F) {
	for _, test := range foreignJSON {
		f.Add(test.in)
	}
	f.Fuzz(func(t *testing.T, in string) {
		dialect, err := DetectDialect(strings.NewReader(in))
		if dialect == Records || err != nil {
			return
		}
		c := Convert(strings.NewReader(in), dialect)
		if got, _ := io.ReadAll(c); strings.Count(string(got), "\n") != c.records {
			t.Errorf("%q: %d records in %q", in, c.records, got)
		}
	})
}

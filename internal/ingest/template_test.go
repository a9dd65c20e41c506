package ingest_test

import (
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/ingesttest"
)

func TestFaultyTemplatesAreRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "no placeholder", "users/id": "no placeholder", "{{id}}": "no placeholder",
		"{id": "not closed", "{a{b}": "not closed", "{id}/{": "not closed",
		"{id}}": "closes no placeholder", "id}": "closes no placeholder",
		"a/{}": "empty", "\xff{id}": "not UTF-8",
	} {
		if _, err := ingest.ParseTemplate(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestTemplateBuildsKeysOfRows(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ template, value, in, want, wantErr string }{
		{template: "t/{zip}", in: "zip,town,note\n01067,Dresden,\"a \"\"b\"\"\r\n\\\"\n\n01069,,\n",
			want: `2: t/01067={"zip":"01067","town":"Dresden","note":"a \"b\"\r\n\\"} J` + "\n" + `5: t/01069={"zip":"01069","town":"","note":""} J`},
		{template: "{b}:{A}", in: "a;b\n1;2", want: `2: 2:1={"a":"1","b":"2"} J`},
		{template: "{id}", in: "id,ID\n1,2", want: `2: 1={"id":"1","ID":"2"} J`},
		{template: "{id}", in: "id\n1\n2", want: `2: 1={"id":"1"} J` + "\n" + `3: 2={"id":"2"} J`},
		{template: "{town}/{2020}", in: "town,2020\na,5", want: `2: a/5={"town":"a","2020":"5"} J`},
		{template: "{a.b}", value: "c", in: "a.b,c,x,x\n1,2,3,4", want: "2: 1=2"},
		{template: "{id}", in: "id,\"size \"\"\n(cm)\"\n1,2", want: `3: 1={"id":"1","size \"\n(cm)":"2"} J`},
		{template: "{id}", in: "Report\n\nid,a\n1,2", want: `4: 1={"id":"1","a":"2"} J`},
		{template: "{id}", in: "id,a\n1,2\n\ufeffb,id\n3,4", want: `2: 1={"id":"1","a":"2"} J` + "\n" + `4: 4={"b":"3","id":"4"} J`},
		{template: "{id}", in: ",id,\n0,1,\n,2,\n0,3,x", want: `2: 1={"":"0","id":"1"} J` + "\n" + `3: 2={"id":"2"} J` + "\n4! several fields have no name in the header"},
		{template: "u/{id}", value: "a", in: "id,a\n,1\n2\n3,4,5\n6,7",
			want: "2! field \"id\" is empty, but the key needs it\n3! expected 2 columns, found 1\n4: u/3=4\n5: u/6=7"},
		{template: "{id}", in: ""},
		{template: "{id}", in: "a,b\n1,2", wantErr: `no column "id"`},
		{template: "{1}", in: "id,name\n1,Ada\n2,Bob", wantErr: `no column "1"`},
		{template: "{id}", in: "code,name\n\nID,Idaho\nIL,Illinois", wantErr: `no column "id"`},
		{template: "{id}", in: "Id,ID\n1,2", wantErr: `several columns are named "id"`},
		{template: "{id}", in: "id,caf\xe9\n1,2", wantErr: "not UTF-8"},
		{template: "{id}", in: "|,|\n", wantErr: "fit several delimiters"},
	} {
		got, err := ingesttest.Read(ingest.SelectRows(iotest.OneByteReader(strings.NewReader(test.in)), ingest.Layout{ValueColumn: test.value}, ingest.Dialect{}, ingesttest.Template(t, test.template)))
		if want := strings.ReplaceAll(test.want, "} J", "} application/json"); got != want {
			t.Errorf("%q: got\n%s\nwant\n%s", test.in, got, want)
		}
		if (err == nil) != (test.wantErr == "") || err != nil && !strings.Contains(err.Error(), test.wantErr) {
			t.Errorf("%q: got error %v, want %q", test.in, err, test.wantErr)
		}
	}
}

package jsonfile

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/ingesttest"
)

func selectObjects(in, records string, fields Fields) *ingest.Selection {
	shape, input := DetectShape(iotest.OneByteReader(strings.NewReader(in)), ShapeOptions{Records: records, AnyObjects: true})
	return Select(input, shape, fields, Consent{})
}

var lists = []struct{ in, value, want, wantErr string }{
	{in: `[{"id": 12345678901234567890, "n": 1.10, "s": "<é>"}]`,
		want: `1: 12345678901234567890={"id":12345678901234567890,"n":1.10,"s":"<é>"} application/json`},
	{in: "{\"id\":\"a\",\"v\":\"x\"}\r\n\r\n{\"id\":-1e999,\"v\":[1, 2]}\r\n{\"id\":\"c\",\"v\":null}\x1a", value: "v",
		want: "1: a=x\n3: -1e999=[1,2] application/json\n4: c=null application/json"},
	{in: "{\"id\":1,\"v\":[\n{\"id\":2}\n]}\n{\n\"id\":3,\"v\":\"\"}\n\x1a", value: "v", want: "1: 1=[{\"id\":2}] application/json\n2: 3="},
	{in: `[{"ID":1,"x":{"id":2}}, 5, {"id":null}, {"id":1,"id":2}, {"id":3}, {"id":4,"v":"ok"}]`, value: "v",
		want: `1! no field "id"; the record has "ID", "x"
2! expected a JSON object
3! field "id" is null, but a key must be a string or a number
4! duplicate field "id"
5! no field "v"; the record has "id"
6: 4=ok`},
	{in: "{\"id\":\"a\n{\"id\":\"\xe9\"}\n{\"id\":1}{\"id\":2}\n{\"id\":\"b\"}\n", value: "id",
		want: `1! expected one complete JSON object per line: unexpected end of JSON input
2! the record is not UTF-8; save the file as UTF-8
3! expected one complete JSON object per line: invalid character '{' after top-level value
4: b=b`},
	{in: `{"id":"a","v":"x","pad":"` + strings.Repeat(" ", 70000) + "\"}\n{bad\n" + `{"id":"c","v":"y"}`, value: "v",
		want: "1: a=x\n2! expected one complete JSON object per line: invalid character 'b' looking for beginning of object key string\n3: c=y"},
	{in: `[{"id":"a","v":{"x":1}}]`, value: "v.x", want: `1! no field "v.x"; the record has "id", "v"`},
	{in: "[]"},
	{in: `[{"id":"a"}`, value: "id", want: "1: a=a", wantErr: "truncated"},
	{in: `[{"id":"a"}] x`, value: "id", want: "1: a=a", wantErr: "record 2: invalid character 'x'"},
	{in: "[]\x1a[]", wantErr: "Ctrl-Z"},
}

func TestListSelectsFieldsAndRejectsByPosition(t *testing.T) {
	t.Parallel()
	for _, test := range lists {
		got, err := ingesttest.Read(selectObjects(test.in, "", Fields{Key: ingest.Column("id"), Value: test.value}))
		if got != test.want {
			t.Errorf("%s: got\n%s\nwant\n%s", test.in, got, test.want)
		}
		if (err == nil) != (test.wantErr == "") || err != nil && !strings.Contains(err.Error(), test.wantErr) {
			t.Errorf("%s: got error %v, want %q", test.in, err, test.wantErr)
		}
	}
}

func TestOnlyEachObjectOfAnArrayIsLimited(t *testing.T) {
	t.Parallel()
	const most = 1 << 20
	small := "[" + strings.Repeat(`{"id":"`+strings.Repeat("x", most/2)+`"},`, 4)
	if _, err := io.ReadAll(newFlattener(strings.NewReader(small+"{}]"), "", most)); err != nil {
		t.Error(err)
	}
	large := `{"id":"` + strings.Repeat("x", 3*most) + `"}]`
	_, err := io.ReadAll(newFlattener(strings.NewReader(small+large), "", most))
	if err == nil || !strings.Contains(err.Error(), "record 5: it exceeds 1 MiB") {
		t.Errorf("a large object: %v", err)
	}
}

// Each element of a valid array is either converted or rejected, also inside a wrapper.
func FuzzList(f *testing.F) {
	for _, test := range lists {
		if len(test.in) < ingest.SampleBytes { // Minimizing a large input takes minutes.
			f.Add(test.in, "{id}", test.value, "data")
		}
	}
	for _, test := range objectTemplates {
		f.Add("["+test.in+"]", test.template, "", "a.b")
	}
	f.Add("id,\"a\nb\",\n1,\"x\"\"\",\n", "{{{id}}}/{a\nb}", "", "")
	f.Add(`{"a":{"x":[1e999],"b":[{"id":{"$oid":"1"}}]}}`, "{id.$oid}", "id", "a.b")
	f.Fuzz(func(t *testing.T, in, template, value, path string) {
		describeShape(in, path)
		key, err := ingest.ParseTemplate(template)
		if err != nil {
			key = ingest.Column(template)
		}
		var elements []json.RawMessage
		isArray := json.Unmarshal([]byte(in), &elements) == nil && elements != nil
		inputs := [][2]string{{in, ""}}
		if isArray && path != "" && utf8.ValidString(path) {
			wrapped := fmt.Sprintf(`{"":[{}],"%s":%s}`, rawjson.AppendEscaped(nil, []byte(path)), in)
			inputs = append(inputs, [2]string{wrapped, path})
		}
		for _, input := range inputs {
			count, err := countRecords(t, selectObjects(input[0], input[1], Fields{Key: key, Value: value}))
			if isArray && (err != nil || count != len(elements)) {
				t.Errorf("%q: %d of %d elements, %v", input, count, len(elements), err)
			}
		}
		_, _ = countRecords(t, selectObjects(in, path, Fields{Key: key, Value: value}))
		_, _ = countRecords(t, ingest.SelectRows(strings.NewReader(in), ingest.Layout{ValueColumn: value}, ingest.Dialect{}, key))
	})
}

// describeShape asks all that advice may ask about an input.
func describeShape(in, path string) {
	shape, _ := DetectShape(strings.NewReader(in), ShapeOptions{Records: path})
	shape.MainList()
	shape.Lists()
	if len(shape.Sample) > 0 {
		shape.Sample.Paths()
	}
}

// countRecords returns the number of records and rejections, and checks that the records are JSON.
func countRecords(t *testing.T, s *ingest.Selection) (count int, err error) {
	s.Reject = func(int64, error) { count++ }
	out, err := io.ReadAll(s)
	for line := range strings.Lines(string(out)) {
		if line == "\n" {
			continue
		}
		count++
		if !json.Valid([]byte(line)) {
			t.Errorf("invalid record %q", line)
		}
	}
	return count, err
}

func BenchmarkSelect(b *testing.B) {
	objects := strings.Repeat(`{"id":12345,"name":"Ada Lovelace","town":{"name":"London"},"born":1815}`+"\n", 10000)
	fields := Fields{Key: ingesttest.Template(b, "users/{id}")}
	for b.Loop() {
		if _, err := io.Copy(io.Discard, Select(strings.NewReader(objects), &Shape{}, fields, Consent{})); err != nil {
			b.Fatal(err)
		}
	}
}

package ingest

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// readList returns a line for each record and rejection of a list, in the order of their positions.
func readList(in string, fields Fields) (string, error) {
	rejected := map[int]error{}
	list := NewList(iotest.OneByteReader(strings.NewReader(in)), fields, HasObjectLines([]byte(in)))
	list.Reject = func(position int64, err error) { rejected[int(position)] = err }
	out, err := io.ReadAll(list)
	var got []string
	for i, line := range strings.Split(string(out), "\n") {
		var record struct {
			Key, Value  string
			ContentType string `json:"content_type"`
		}
		switch {
		case rejected[i+1] != nil && line == "":
			got = append(got, fmt.Sprintf("%d! %v", i+1, rejected[i+1]))
		case line == "":
		case json.Unmarshal([]byte(line), &record) != nil:
			panic("invalid record " + line)
		default:
			got = append(got, strings.TrimSpace(fmt.Sprintf("%d: %s=%s %s", i+1, record.Key, record.Value, record.ContentType)))
		}
	}
	return strings.Join(got, "\n"), err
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
	{in: "[]"},
	{in: `[{"id":"a"}`, value: "id", want: "1: a=a", wantErr: "truncated"},
	{in: `[{"id":"a"}] x`, value: "id", want: "1: a=a", wantErr: "record 2: invalid character 'x'"},
	{in: "[]\x1a[]", wantErr: "Ctrl-Z"},
}

func TestListSelectsFieldsAndRejectsByPosition(t *testing.T) {
	t.Parallel()
	for _, test := range lists {
		got, err := readList(test.in, Fields{Key: "id", Value: test.value})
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
	if _, err := io.ReadAll(newFlattener(strings.NewReader(small+"{}]"), most)); err != nil {
		t.Error(err)
	}
	large := `{"id":"` + strings.Repeat("x", 3*most) + `"}]`
	_, err := io.ReadAll(newFlattener(strings.NewReader(small+large), most))
	if err == nil || !strings.Contains(err.Error(), "record 5: it exceeds 1 MiB") {
		t.Errorf("a large object: %v", err)
	}
}

// Each element of a valid array is either converted or rejected.
func FuzzList(f *testing.F) {
	for _, test := range lists {
		f.Add(test.in, test.value)
	}
	f.Fuzz(func(t *testing.T, in, value string) {
		if sample := SampleJSON(strings.NewReader(in), false); sample.IsForeign() {
			sample.LikelyKey()
		}
		list := NewList(strings.NewReader(in), Fields{Key: "id", Value: value}, HasObjectLines([]byte(in)))
		count := 0
		list.Reject = func(int64, error) { count++ }
		out, err := io.ReadAll(list)
		for line := range strings.Lines(string(out)) {
			if line == "\n" {
				continue
			}
			count++
			if !json.Valid([]byte(line)) {
				t.Errorf("%q gave the record %q", in, line)
			}
		}
		var elements []json.RawMessage
		isArray := json.Unmarshal([]byte(in), &elements) == nil && elements != nil
		if isArray && (err != nil || count != len(elements)) {
			t.Errorf("%q: %d of %d elements, %v", in, count, len(elements), err)
		}
	})
}

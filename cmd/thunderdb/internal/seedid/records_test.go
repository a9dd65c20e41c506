package seedid

import (
	"bytes"
	"encoding/json"
	"testing"
)

// Releases computed the form with json.Compact.
func FuzzRecordWriterCompactsEachElement(f *testing.F) {
	f.Add([]byte("[\r\n {\"a\": [1, {}], \"b\\\\\": \"] \\\" ,\u2028<\"},\t{ }]"))
	f.Add([]byte(`[1, "a b", [2, [3]], null,-1e9]`))
	f.Add([]byte(` [ ] `))
	f.Fuzz(func(t *testing.T, array []byte) {
		var elements []json.RawMessage
		if json.Unmarshal(array, &elements) != nil || elements == nil {
			t.Skip("not an array")
		}
		var got, want bytes.Buffer
		for _, element := range elements {
			if err := json.Compact(&want, element); err != nil {
				t.Fatal(err)
			}
			want.WriteByte('\n')
		}
		w := recordWriter{to: &got}
		for i := range array {
			w.Write(array[i : i+1])
		}
		if got.String() != want.String() {
			t.Errorf("got %q, want %q", &got, &want)
		}
	})
}

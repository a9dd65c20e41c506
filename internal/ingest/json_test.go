package ingest

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestFlattenJSON(t *testing.T) {
	t.Parallel()
	const want = "{\"a\":\"] [\"}\n{}\n"
	for _, in := range []string{`[{"a":"] ["},{}]`, "{\n \"a\": \"] [\"\n}\n{\n}", " [\n {\"a\": \"] [\"}\n]\n[] [{}]\n"} {
		got, err := io.ReadAll(FlattenJSON(iotest.OneByteReader(strings.NewReader(in))))
		if string(got) != want || err != nil || !IsJSONDocument([]byte(in)) {
			t.Errorf("%q: %q, %v", in, got, err)
		}
	}
	if IsJSONDocument([]byte(want)) {
		t.Error("NDJSON is taken for a document")
	}
}

func TestFlattenJSONDetectsTruncation(t *testing.T) {
	t.Parallel()
	const whole = `[{"a":"1"}, {"b":"2"}]`
	for end := 1; end < len(whole); end++ {
		if got, err := io.ReadAll(FlattenJSON(strings.NewReader(whole[:end]))); err == nil {
			t.Errorf("%s was read as %q", whole[:end], got)
		}
	}
}

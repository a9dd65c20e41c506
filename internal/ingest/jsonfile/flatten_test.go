package jsonfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

func flatten(in, path string) io.Reader {
	return newFlattener(iotest.OneByteReader(strings.NewReader(in)), path, ingest.MaxRecordBytes)
}

func TestFlattenJSON(t *testing.T) {
	t.Parallel()
	const want = "{\"a\":\"] [\"}\n{}\n"
	for _, in := range []string{`[{"a":"] ["},{}]`, "{\n \"a\": \"] [\"\n}\n{\n}", " [\n {\"a\": \"] [\"}\n]\n[] [{}]\n"} {
		got, err := io.ReadAll(flatten(in, ""))
		if string(got) != want || err != nil {
			t.Errorf("%q: %q, %v", in, got, err)
		}
	}
}

func TestFlattenJSONDetectsTruncation(t *testing.T) {
	t.Parallel()
	const whole = `[{"a":"1"}, {"b":"2"}]`
	for end := 1; end < len(whole); end++ {
		if got, err := io.ReadAll(flatten(whole[:end], "")); err == nil {
			t.Errorf("%s was read as %q", whole[:end], got)
		}
	}
}

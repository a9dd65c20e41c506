package jsonfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

func readLines(input io.Reader, opts ShapeOptions) (string, error) {
	shape, rest := DetectShape(input, opts)
	lines, err := io.ReadAll(shape.Lines(rest, ingest.MaxRecordBytes))
	return string(lines), err
}

func TestSyntaxErrorStopsOnlyADocument(t *testing.T) {
	t.Parallel()
	const r = ownRecord
	anyObjects := ShapeOptions{AnyObjects: true}
	for _, test := range []struct {
		in, want string // with | for a line break
		opts     ShapeOptions
		stops    bool
	}{
		{in: r + r + "|bad|" + r + "|", want: r + "|" + r + "|bad|" + r + "|"},
		{in: r + r + `|{"key":|` + r + "|" + r, want: r + "|" + r + `|{"key":|` + r + "|" + r},
		{in: r + r + `|{"key":"cut`, want: r + "|" + r + `|{"key":"cut`},
		{in: r + r + "|}|" + r, want: r + "|" + r + "|}|" + r},
		{in: r + r + "|\ufeff" + r, want: r + "|" + r + "|\ufeff" + r},
		{in: r + r + "|\x1a|" + r, want: r + "|" + r + "|\x1a|" + r},
		{in: r + r + "|\x1a|", want: r + "|" + r + "|"},
		{in: r + r + "|[" + r, want: r + "|" + r + "|" + r + "|[|"},
		{in: `{"key":"a","value":|"1"}|bad|` + r, want: r + "|bad|" + r},
		{in: `["key"]|bad|` + r, want: `"key"|bad|` + r},
		{in: `null|{|"id":1}|bad|` + r, opts: anyObjects, want: `null|{"id":1}|bad|` + r},
		{in: "null" + r + r, opts: anyObjects, want: "null|" + r + "|" + r + "|"},
		{in: "null[" + r + "]", opts: anyObjects, want: "null|" + r + "|"},
		{in: "2026-01-01 start|" + r, opts: anyObjects, want: "2026-01-01 start|" + r},
		{in: r + "|" + strings.Repeat(`{|"id":1}|`, sampleObjects) + "bad|" + r, opts: anyObjects,
			want: r + "|" + strings.Repeat(`{"id":1}|`, sampleObjects) + "bad|" + r},

		{in: "[" + r + "|" + r + "]", want: r + "|", stops: true},
		{in: `{|"key":"a","value":"1"}|bad|` + r, want: r + "|", stops: true},
		{in: `{"id":1,"parts":[|]}|{"id":2,"parts":[|{"id":3}|`, opts: anyObjects, want: `{"id":1,"parts":[]}|`, stops: true},
		{in: r + r + `|{"id":3 "parts":[|{"id":1}|]}`, opts: anyObjects, want: r + "|" + r + "|", stops: true},
		{in: `{"data":[` + r + "]}|bad|" + r, opts: ShapeOptions{Records: "data"}, want: r + "|", stops: true},
	} {
		in := strings.ReplaceAll(test.in, "|", "\n")
		for _, input := range []io.Reader{strings.NewReader(in), iotest.OneByteReader(strings.NewReader(in))} {
			got, err := readLines(input, test.opts)
			got = strings.ReplaceAll(got, "\n", "|")
			if got != test.want || (err != nil) != test.stops {
				t.Errorf("%q: got %q, %v; want %q", test.in, got, err, test.want)
			}
		}
	}
}

// A truncated archive fails with the same error as truncated JSON.
func TestReadErrorStopsJoinedLines(t *testing.T) {
	t.Parallel()
	input := io.MultiReader(strings.NewReader(ownRecord+ownRecord+"\n"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if got, err := readLines(input, ShapeOptions{}); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %q, %v", got, err)
	}
}

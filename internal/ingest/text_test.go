package ingest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// readText returns the distinct records of a text, and the error that ends it.
func readText(input io.Reader, verbatim bool) (string, error) {
	text := NewText(NewLines(input, nil, 100), verbatim)
	var records []string
	for {
		row, err := text.Next()
		if err != nil {
			return strings.Join(slices.Compact(records), "|"), err
		}
		records = append(records, string(row.Key)+"="+string(row.Value))
	}
}

func TestSpaceBeforeATabIsReadRightOrADoubt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ in, verbatim, doubt string }{
		"table":             {in: "York\t1\nYork Beach\t2 3\n", verbatim: "York=1|York Beach=2 3"},
		"ambiguous at last": {in: strings.Repeat("a\t1\n", 40_000) + "b c\t2", verbatim: "a=1|b c=2"},
		"clear at last":     {in: strings.Repeat("b c\t2\r\n", 100) + " \r\na\t1\r\n", verbatim: "b c=2|a=1"},
		"mixed but clear":   {in: "\ufeffa\t1 2\nb 3\n", verbatim: "a=1 2|b=3"},
		"tab after text":    {in: strings.Repeat("a 1\n", SampleRows) + "b 2\t3\n", verbatim: "a=1|b=2\t3"},
		"tab in a value":    {in: "a\t1\nb 2\t3\nc 4\n", verbatim: "a=1|b=2\t3|c=4", doubt: "space before its first tab"},
		"only ambiguous":    {in: "a b\t1\nc d\t2\n", verbatim: "a=b\t1|c=d\t2", doubt: "space before its first tab"},
		"late exception":    {in: "a b\t1\n" + strings.Repeat("c\t2\n", 100) + "d e\n", verbatim: "a b=1|c=2|d=e", doubt: "has no tab"},
		"third column":      {in: "a\t1\t\nb c\t2\t\n", verbatim: "a=1\t|b c=2\t", doubt: "second tab"},
		"title":             {in: "All towns\t\na\t1\n", verbatim: "All towns=|a=1", doubt: "may be a title"},
		"quoted key":        {in: "a\t1\n\"b, c\"\t2\n", verbatim: `a=1|"b, c"=2`, doubt: "has quotes"},
	} {
		if got, err := readText(iotest.OneByteReader(strings.NewReader(c.in)), true); got != c.verbatim || !errors.Is(err, io.EOF) {
			t.Errorf("%s: read %q and %v verbatim, want %q", name, got, err, c.verbatim)
		}
		got, err := readText(strings.NewReader(c.in), false)
		passed, checkErr := io.ReadAll(CheckText(iotest.OneByteReader(strings.NewReader(c.in))))
		if c.doubt == "" {
			if got != c.verbatim || !errors.Is(err, io.EOF) || string(passed) != c.in || checkErr != nil {
				t.Errorf("%s: read %q and %v, and the check passed %.50q and %v", name, got, err, passed, checkErr)
			}
			continue
		}
		if got != "" || !IsDoubt(err) || !strings.Contains(err.Error(), c.doubt) {
			t.Errorf("%s: read %q and %v, want only a doubt with %q", name, got, err, c.doubt)
		}
		if fmt.Sprint(checkErr) != fmt.Sprint(err) || len(passed) >= len(c.in) {
			t.Errorf("%s: the check passed %q and %v, want it to stop with %v", name, passed, checkErr, err)
		}
	}
}

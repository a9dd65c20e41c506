package records

import (
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/node"
)

func TestSpaceBeforeATabIsReadRightOrReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ in, want, warning string }{
		"table":             {in: "York\t1\nYork Beach\t2 3\n", want: "York=1|York Beach=2 3"},
		"ambiguous at last": {in: strings.Repeat("a\t1\n", 40_000) + "b c\t2", want: "a=1|b c=2"},
		"clear at last":     {in: strings.Repeat("b c\t2\r\n", 100) + " \r\na\t1\r\n", want: "b c=2|a=1"},
		"mixed but clear":   {in: "a\t1 2\nb 3\n", want: "a=1 2|b=3"},
		"tab in a value":    {in: "a\t1\nb 2\t3\nc 4\n", want: "a=1|b=2\t3|c=4", warning: "space before its first tab"},
		"only ambiguous":    {in: "a b\t1\nc d\t2\n", want: "a=b\t1|c=d\t2", warning: "space before its first tab"},
		"late exception":    {in: "a b\t1\n" + strings.Repeat("c\t2\n", 100) + "d e\n", want: "a b=1|c=2|d=e", warning: "has no tab"},
		"third column":      {in: "a\t1\t\nb c\t2\t\n", want: "a=1\t|b c=2\t", warning: "second tab"},
		"title":             {in: "All towns\t\na\t1\n", want: "All towns=|a=1", warning: "may be a title"},
		"quoted key":        {in: "a\t1\n\"b, c\"\t2\n", want: `a=1|"b, c"=2`, warning: "has quotes"},
	} {
		var got, warnings []string
		opts := Options{Format: client.Text, Warn: func(text string) { warnings = append(warnings, text) }}
		add := func(rec node.Record) error {
			got = append(got, string(rec.Key)+"="+string(rec.Value))
			return nil
		}
		reject := func(f node.Failure) { t.Errorf("%s: line %d: %v", name, f.Line, f.Err) }
		if err := Read(newService(64, 64), iotest.OneByteReader(strings.NewReader(c.in)), opts, add, reject); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(slices.Compact(got), "|"); got != c.want {
			t.Errorf("%s: read %q, want %q", name, got, c.want)
		}
		if len(warnings) != min(1, len(c.warning)) || !strings.Contains(strings.Join(warnings, ""), c.warning) {
			t.Errorf("%s: warnings %q, want %q", name, warnings, c.warning)
		}
	}
}

func TestExpiresMayHaveASpaceButNeedsAZone(t *testing.T) {
	t.Parallel()
	read := func(expires string) string {
		line := `{"key":"a","value":"1","expires":"` + expires + `"}`
		return parseAll(t, newService(64, 64), client.NDJSON, strings.NewReader(line))[0]
	}
	want := read("2030-01-02T03:04:05.5Z")
	for _, expires := range []string{
		"2030-01-02 03:04:05.5Z", "2030-01-02t03:04:05.5z", "2030-01-02 04:04:05.500+01:00", "2030-01-02 01:04:05.5-02",
		"2030-01-02 08:34:05.5 +0530", "2030-01-02 03:04:05.5 UTC",
	} {
		if got := read(expires); got != want {
			t.Errorf("%s: got %s, want %s", expires, got, want)
		}
	}
	for expires, want := range map[string]string{"2030-01-02 03:04:05": "no zone", "2030-01-02 03:04:05 CST": "RFC 3339"} {
		if got := read(expires); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want an error with %q", expires, got, want)
		}
	}
}

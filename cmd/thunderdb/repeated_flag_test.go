package main

import (
	"io"
	"strings"
	"testing"
)

// With --help, a command line that is accepted does nothing.
func TestFlagThatTakesOneValueRefusesAnother(t *testing.T) {
	t.Parallel()
	for line, refused := range map[string]string{
		"delete --start a --end b --end=c":                "end",
		"delete --prefix a --prefix=":                     "prefix",
		"delete --prefix a --dry-run --dry-run=false":     "dry-run",
		"keys --match a --match a --match b":              "match",
		"keys -o json --output text":                      "output",
		"watch --key a --key b":                           "key",
		"export --db 1 --db 2":                            "db",
		"import f --key-column a --key-column b":          "key-column",
		"restore dir --at a --at b":                       "at",
		"token create app --prefix a --prefix b":          "prefix",
		"--token a get k --token b":                       "token",
		"serve --data a.csv --data b.csv":                 "data",
		"serve --data-dir a --data-dir b":                 "data-dir",
		"serve --backup a --backup b":                     "backup",
		"delete --prefix a --prefix=a":                    "",
		"delete --prefix a --dry-run --dry-run=true":      "",
		"put k v --ttl 60 --ttl 1m":                       "",
		"keys --separator / --separator :":                "",
		"restore dir --key a --key b":                     "",
		"get k --addr a:1 --addr b:1":                     "",
		"command --db 1 --help -- SET --db 2":             "",
		"serve --bootstrap-expect 2 --bootstrap-expect 3": "",
	} {
		var stderr strings.Builder
		code := run(t.Context(), strings.Fields(line+" --help"), strings.NewReader(""), io.Discard, &stderr)
		switch {
		case refused == "" && code != exitDone:
			t.Errorf("%s: got exit code %d and %q, want it accepted", line, code, &stderr)
		case refused != "" && (code != exitUsage || !strings.Contains(stderr.String(), "--"+refused+" is given twice")):
			t.Errorf("%s: got exit code %d and %q, want --%s refused", line, code, &stderr, refused)
		}
	}
}

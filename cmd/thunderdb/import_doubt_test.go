package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func TestDoubtInTheFirstKilobytesOfAFileStoresNothing(t *testing.T) {
	t.Parallel()
	var table, records strings.Builder
	table.WriteString("id,name\n")
	for i := range 5000 {
		fmt.Fprintf(&table, "%d,a\n", i)
	}
	table.WriteString("7,b\n")
	for i := range 100 {
		fmt.Fprintf(&records, `{"key":"%d","value":"a"}`+"\n", i)
	}
	records.WriteString(`{"key":"session","value":"a","ttl":"1h"}` + "\n")

	node := serveNode(t, "a")
	node.awaitCluster(settledWith(1))
	for _, test := range []struct{ file, content, template, flag string }{
		{"repeat.csv", table.String(), "{id}", "--last-wins"},
		{"ttl.ndjson", records.String(), "old/{key}", "--skip-unsupported"},
	} {
		args := []string{"import", writeDataFile(t, test.file, test.content), "--addr", node.addr, "--key-template", test.template}
		var stderr bytes.Buffer
		code := run(t.Context(), args, nil, &bytes.Buffer{}, &stderr)
		if code == 0 || !strings.Contains(stderr.String(), "nothing was stored") || !strings.Contains(stderr.String(), test.flag) {
			t.Errorf("%s: got exit code %d and %q, want a refusal that names %s", test.file, code, &stderr, test.flag)
		}
		if code := run(t.Context(), append(args, test.flag), nil, &bytes.Buffer{}, &stderr); code != 0 {
			t.Errorf("%s with %s: got exit code %d and %q", test.file, test.flag, code, &stderr)
		}
	}
}

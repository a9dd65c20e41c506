package main

import (
	"bytes"
	"io"
	"maps"
	"os"
	"strings"
	"testing"
)

func TestLateRecordOfAnotherDatabaseIsNeverStored(t *testing.T) {
	t.Parallel()
	early := `{"key":"early","value":"` + strings.Repeat("v", 1000) + `"}` + "\n"
	records := strings.Repeat(early, 2*heldBytes/len(early)) + `{"key":"late","db":3,"value":"old"}` + "\n"
	node := serveNode(t, "a")
	node.awaitCluster(settledWith(1))
	redirected, err := os.Open(writeDataFile(t, "b.ndjson", records))
	if err != nil {
		t.Fatal(err)
	}
	defer redirected.Close()
	for _, test := range []struct {
		source string
		stdin  io.Reader
		want   map[string]string
	}{
		{writeDataFile(t, "a.ndjson", records), nil, nil},
		{"-", redirected, nil},
		{"-", strings.NewReader(records), map[string]string{"5 early": strings.Repeat("v", 1000)}},
	} {
		var stderr bytes.Buffer
		code := run(t.Context(), []string{"import", test.source, "--db", "5", "--addr", node.addr}, test.stdin, &bytes.Buffer{}, &stderr)
		if got := storedRecords(t, node.addr); code != exitFailed || !strings.Contains(stderr.String(), "belongs to database 3") || !maps.Equal(got, test.want) {
			t.Errorf("import %s: got exit code %d, %q and the keys %.20q", test.source, code, &stderr, got)
		}
	}
}

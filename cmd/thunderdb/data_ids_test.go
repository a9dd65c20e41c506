package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
)

// A file's ID is its format and the checksum of what import makes of it. Clusters have stored the IDs in the table. If a
// parser gave a file another one, their members would call it skipped after an upgrade, and new nodes would refuse it.
func TestDataFileHasAnIDThatTheLastReleaseLooksFor(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("testdata/data_ids.txt")
	if err != nil {
		t.Fatal(err)
	}
	for sample := range strings.SplitSeq(strings.TrimSpace(string(table)), "\n\n") {
		if strings.HasPrefix(sample, "#") {
			continue
		}
		head, ids, _ := strings.Cut(sample, "\n")
		name, quoted, _ := strings.Cut(head, " ")
		content, err := strconv.Unquote(quoted)
		if err != nil {
			t.Fatalf("%s needs quoted content: %v", name, err)
		}
		id, err := idOfDataFile(t, writeDataFile(t, name, content))
		if err != nil && strings.HasPrefix(name, "refused-") {
			continue
		}
		if err != nil || !strings.Contains(ids, id) {
			t.Errorf("%s has the new ID %s, %v", name, id, err)
		}
	}
}

func idOfDataFile(t *testing.T, path string) (string, error) {
	source := dataSource{initialData: initialData{path: path}}
	in, err := source.records(t.Context())
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, in)
	return fmt.Sprintf("%s:%x", in.Format, sum.Sum(nil)), errors.Join(err, in.Close())
}

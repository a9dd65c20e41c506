// Package ingesttest has the helpers that the tests of import formats share.
package ingesttest

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

// Read returns a line for each record and rejection, in the order of their positions.
func Read(s *ingest.Selection) (string, error) {
	rejected := map[int]error{}
	var got []string
	s.Reject = func(position int64, err error) { rejected[int(position)] = err }
	out, err := io.ReadAll(s)
	for i, line := range strings.Split(string(out), "\n") {
		var record struct {
			Key, Value  string
			ContentType string `json:"content_type"`
		}
		switch {
		case rejected[i+1] != nil && line == "":
			got = append(got, fmt.Sprintf("%d! %v", i+1, rejected[i+1]))
		case line == "":
		case json.Unmarshal([]byte(line), &record) != nil:
			panic("invalid record " + line)
		default:
			got = append(got, strings.TrimSpace(fmt.Sprintf("%d: %s=%s %s", i+1, record.Key, record.Value, record.ContentType)))
		}
	}
	return strings.Join(got, "\n"), err
}

// Template parses a template that must be valid.
func Template(t testing.TB, text string) *ingest.Template {
	t.Helper()
	template, err := ingest.ParseTemplate(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return template
}

package ingest

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
)

// readSelection returns a line for each record and rejection, in the order of their positions, and then the warnings.
func readSelection(s *Selection) (string, error) {
	rejected := map[int]error{}
	var got, warnings []string
	s.Reject = func(position int64, err error) { rejected[int(position)] = err }
	s.Warn = func(message string) { warnings = append(warnings, "warning: "+message) }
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
	return strings.Join(append(got, warnings...), "\n"), err
}

func mustParse(t testing.TB, text string) *Template {
	t.Helper()
	template, err := ParseTemplate(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return template
}

// countRecords returns the number of records and rejections, and checks that the records are JSON.
func countRecords(t *testing.T, s *Selection) (count int, err error) {
	s.Reject = func(int64, error) { count++ }
	s.Warn = func(string) {}
	out, err := io.ReadAll(s)
	for line := range strings.Lines(string(out)) {
		if line == "\n" {
			continue
		}
		count++
		if !json.Valid([]byte(line)) {
			t.Errorf("invalid record %q", line)
		}
	}
	return count, err
}

package main

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
)

var suggestedPipeline = regexp.MustCompile(`(?m)^  (.*jq .*) \| thunderdb (import - .*)$`)

// Each case runs the pipeline that import suggests for an object of objects, and compares all stored records.
func TestSuggestedPipelinesStoreTheRightRecords(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"sh", "jq", "gzip"} {
		_, err := exec.LookPath(tool)
		switch {
		case err == nil:
		case os.Getenv("CI") == "true":
			t.Fatal(err)
		default:
			t.Skip(err)
		}
	}
	const (
		one   = `{"sku":"P1","size":{"cm":3},"tags":[{"sku":"x"}]}`
		two   = `{"sku":"P2","size":{"cm":4}}`
		keyed = `{"a":` + one + `,"b":` + two + `}`
	)
	bySKU := map[string]string{"0 P1": one, "0 P2": two}
	var compressed bytes.Buffer
	z := gzip.NewWriter(&compressed)
	z.Write([]byte(keyed))
	z.Close()
	node := serveNode(t, "a")
	node.awaitCluster(settledWith(1))
	for _, test := range []struct {
		in, flags string
		want      map[string]string
	}{
		{keyed, "--key-template {sku}", bySKU},
		{compressed.String(), "--key-column sku", bySKU},
		{`{"count":2,` + keyed[1:], "--key-column sku", bySKU},
		{`{"meta":{},"it's.all":{"items":` + keyed + `}}`, "--key-column sku", bySKU},
		{`{"links":[{"sku":"x"}],"a.b":{"c":` + keyed + `}}`, "--records a.b.c --key-column sku", bySKU},
		{`{"items":` + keyed + `}`, "--records items", map[string]string{"0 a": one, "0 b": two}},
		{keyed, "--key-column cm --value-column sku", map[string]string{"0 3": "P1", "0 4": "P2"}},
		{keyed, "--key-template u/{id} --value-column sku", map[string]string{"0 u/a": "P1", "0 u/b": "P2"}},
	} {
		file := filepath.Join(t.TempDir(), "my data.json")
		if err := os.WriteFile(file, []byte(test.in), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, source := range []string{file, "-"} {
			if _, err := node.db.Command(t.Context(), 0, []string{"FLUSHALL"}); err != nil {
				t.Fatal(err)
			}
			var output bytes.Buffer
			args := append([]string{"import", source, "--addr", node.addr}, strings.Fields(test.flags)...)
			run(t.Context(), args, strings.NewReader(test.in), &bytes.Buffer{}, &output)
			pipeline := suggestedPipeline.FindStringSubmatch(output.String())
			if pipeline == nil {
				t.Errorf("%q of %q suggests no pipeline: %s", args, test.in, &output)
				continue
			}
			jq := exec.CommandContext(t.Context(), "sh", "-c", pipeline[1])
			if source == "-" {
				jq.Stdin = strings.NewReader(test.in)
			}
			records, err := jq.Output()
			if err != nil {
				t.Errorf("%s: %v", pipeline[1], err)
			}
			code := run(t.Context(), suggestedArgs(suggestionStart+pipeline[2]), bytes.NewReader(records), &output, &output)
			if got := storedRecords(t, node.addr); code != 0 || !maps.Equal(got, test.want) {
				t.Errorf("%q of %q exits with %d and stores %q, want %q\n%s", args, test.in, code, got, test.want, &output)
			}
		}
	}
}

func TestAdviceOnObjectsNamesWhatCanBeLost(t *testing.T) {
	t.Parallel()
	node := serveNode(t, "a")
	node.awaitCluster(settledWith(1))
	said := func(input string) string {
		var output bytes.Buffer
		run(t.Context(), []string{"import", "-", "--addr", node.addr, "--key-template", "{id}"}, strings.NewReader(input), &bytes.Buffer{}, &output)
		return output.String()
	}
	for input, want := range map[string]string{
		`{"new":{"a":{"id":1},"b":{"id":2},"c":{"id":3}},"old":{"d":{"id":4}}}`: "nothing outside .new",
		`{"a":{"id":1234567890123456789},"b":{"id":1}}`:                         "jq 1.7",
		`{"a":{"id":1,"of":[1234567890123456789]},"b":{"id":2}}`:                "jq 1.7",
	} {
		if got := said(input); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", input, got, want)
		}
	}
	if got := said(`{"a":{"id":"1234567890123456789"},"b":{"id":1}}`); strings.Contains(got, "jq 1.7") || strings.Contains(got, "outside") {
		t.Errorf("needless advice: %q", got)
	}
	if got := said(`[{"id":1,"items":[` + strings.Repeat(`{"id":2},`, 25) + `{"id":3}]}]`); strings.Contains(got, "warning") {
		t.Errorf("a list of one record: %q", got)
	}
}

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	suggestedCommand = regexp.MustCompile(`(?m)^  thunderdb (import .*)$`)
	// shellWord matches what shellQuote writes for text without quotes.
	shellWord = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
)

// Each case runs the command that import suggests, from a file and from a pipe, and compares all stored records.
func TestSuggestedImportsStoreTheRightRecords(t *testing.T) {
	t.Parallel()
	const (
		consul  = `{"key":"app/a","flags":0,"value":"b24="}`
		etcd    = `{"key":"YXBwL2E=","create_revision":2,"mod_revision":2,"version":1,"value":"b24="}`
		export  = `{"key":"session","value":"x","content_type":"text/plain","expires":"2999-01-01T00:00:00Z","db":3}`
		mongo   = `{"_id":{"$oid":"65ab"},"n":1}`
		one     = `{"name":"Ada","id":1}`
		two     = `{"name":"Ada","id":2}`
		feature = `{"type":"Feature","properties":` + one + `}`
		columns = "--key-column key --value-column value"
	)
	decoded := map[string]string{"0 app/a": "on"}
	rows := map[string]string{"0 1": one, "0 2": two}
	wrapped := `{"links":[{"rel":"next"}],"page":{"data":[` + one + "," + two + `]}}`
	many := map[string]string{}
	for i := range 30 {
		many[fmt.Sprint("0 ", i)] = fmt.Sprintf(`{"id":%d}`, i)
	}
	node := serveNode(t, "a")
	node.awaitCluster(settledWith(1))
	for _, test := range []struct {
		in, flags string
		want      map[string]string // by database and key; nil if the user must choose the key
	}{
		{one + "\n" + two, "", rows},
		{"[" + one + "," + two + "]", "--format object", rows},
		{`[{"aisle":1,"user_id":7},{"aisle":2,"user_id":8}]`, "", nil},
		{`{"key":"a","name":"Ada"}`, "", map[string]string{"0 a": `{"key":"a","name":"Ada"}`}},

		{consul + "\n" + consul, "", decoded},
		{`{"Key":"app/a","Value":"b24=","ModifyIndex":5}`, "--format ndjson", decoded},
		{etcd, "", decoded},
		{`{"key":"YXBwL2E=","version":1,"value":"b24="}`, "", decoded},
		{"[\n" + etcd + "\n]", "", decoded},
		{"[" + consul + "]", columns, decoded},
		{etcd, "--key-template x/{key}", decoded},
		{`{"header":{"revision":2},"kvs":[` + etcd + `]}`, columns, decoded},
		{`{"result":[` + consul + `]}`, "--records result", decoded},
		{`{"result":[` + consul + `]}`, "", decoded},
		{export, columns, map[string]string{"3 session": "x, expiring"}},

		{mongo + "\n" + mongo[:1] + `"_id":{"$oid":"65ac"}}`, "", map[string]string{"0 65ab": mongo, "0 65ac": `{"_id":{"$oid":"65ac"}}`}},
		{mongo, "--key-column _id.$oid", map[string]string{"0 65ab": mongo}},
		{mongo, "--key-column _id --value-column n", map[string]string{"0 65ab": "1"}},

		{`{"data":[` + strings.Join(slices.Collect(maps.Values(many)), ",") + `]}`, "", many},
		{wrapped + "\n" + wrapped, "", rows},
		{wrapped, "--key-column id", rows},
		{wrapped, "--records data", rows},
		{wrapped, "--records page.data", rows},
		{wrapped, "--key-template u/{id} --value-column name", map[string]string{"0 u/1": "Ada", "0 u/2": "Ada"}},
		{`{"id":"all","data":[` + strings.Join(slices.Collect(maps.Values(many)), ",") + `]}`, "--key-column id", many},
		{`{"id":"all","data":[` + strings.Repeat(feature+",", 30) + feature + `]}`, "--key-template {id}", map[string]string{"0 1": feature}},
		{`{"data":[` + feature + `]}`, "--records data --key-template {{{id}}}/{type}", map[string]string{"0 {1}/Feature": feature}},
		{`{"data":[` + feature + `]}`, "--key-column id --value-column name", map[string]string{"0 1": "Ada"}},
		{feature + "\n" + feature, "--key-column type --value-column name", map[string]string{"0 Feature": "Ada"}},
		{`{"data":[{"key":"a","value":"1"}]}`, "", map[string]string{"0 a": "1"}},
		{`{"features":[` + strings.Repeat(`{"type":"Feature"},`, 30) + `{}]}`, "", nil},
	} {
		file := filepath.Join(t.TempDir(), "my data.json")
		if err := os.WriteFile(file, []byte(test.in), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, source := range []string{file, "-"} {
			name := fmt.Sprintf("import %s %s of %s", filepath.Base(source), test.flags, test.in)
			importAs := func(args []string) (code int, output string) {
				if _, err := node.db.Command(t.Context(), 0, []string{"FLUSHALL"}); err != nil {
					t.Fatal(err)
				}
				var out bytes.Buffer
				code = run(t.Context(), args, strings.NewReader(test.in), &bytes.Buffer{}, &out)
				return code, out.String()
			}
			code, output := importAs(append([]string{"import", source, "--addr", node.addr}, strings.Fields(test.flags)...))
			if stored := storedRecords(t, node.addr); code == 0 || len(stored) > 0 {
				t.Errorf("%s exits with %d and stores %q", name, code, stored)
			}
			args := suggestedArgs(output)
			if leftToUser := strings.Contains(output, "--key-column FIELD --"); args == nil || leftToUser != (test.want == nil) {
				t.Errorf("%s: %s", name, output)
				continue
			}
			if test.want == nil {
				continue
			}
			code, output = importAs(args)
			if got := storedRecords(t, node.addr); code != 0 || suggestedArgs(output) != nil || !maps.Equal(got, test.want) {
				t.Errorf("%s: %q exits with %d and stores %q, want %q\n%s", name, args, code, got, test.want, output)
			}
		}
	}
}

// suggestedArgs returns the arguments of the command that output suggests, or nil.
func suggestedArgs(output string) (args []string) {
	command := suggestedCommand.FindStringSubmatch(output)
	if command == nil {
		return nil
	}
	for _, word := range shellWord.FindAllString(command[1], -1) {
		args = append(args, strings.Trim(word, `'"`))
	}
	return args
}

func storedRecords(t *testing.T, addr string) map[string]string {
	t.Helper()
	var out, errs bytes.Buffer
	if run(t.Context(), []string{"export", "--addr", addr}, nil, &out, &errs) != 0 {
		t.Fatal(errs.String())
	}
	records := map[string]string{}
	for line := range strings.Lines(out.String()) {
		var record struct {
			Key, Value, Expires string
			DB                  int
		}
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			t.Fatal(err)
		}
		if record.Expires != "" {
			record.Value += ", expiring"
		}
		records[fmt.Sprint(record.DB, " ", record.Key)] = record.Value
	}
	return records
}

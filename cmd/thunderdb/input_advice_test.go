package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each case is refused with a message that names a flag, and stores the right records with it, from a file and from a pipe.
func TestRefusedJSONNamesTheFlagThatReadsIt(t *testing.T) {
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
	manyObjects := strings.Join(slices.Collect(maps.Values(many)), ",")
	node := serveNode(t, "a")
	node.awaitCluster(settledWith(1))
	for _, test := range []struct {
		in, flags string
		named     string            // a part of the refusal
		right     string            // the flags that fit
		want      map[string]string // by database and key
	}{
		{one + "\n" + two, "", "--key-column", "--key-column id", rows},
		{"[" + one + "," + two + "]", "--format object", "--format json", "--format json --key-column id", rows},
		{`{"key":"a","name":"Ada"}`, "", "--key-column", "--key-column key", map[string]string{"0 a": `{"key":"a","name":"Ada"}`}},

		{consul + "\n" + consul, "", "--format consul", "--format consul", decoded},
		{`{"Key":"app/a","Value":"b24=","ModifyIndex":5}`, "--format ndjson", "--format consul", "--format consul", decoded},
		{etcd, "", "--format etcd", "--format etcd", decoded},
		{`{"key":"YXBwL2E=","version":1,"value":"b24="}`, "", "--format etcd", "--format etcd", decoded},
		{"[\n" + etcd + "\n]", "", "--format etcd", "--format etcd", decoded},
		{"[" + consul + "]", columns, "--format consul", "--format consul", decoded},
		{etcd, "--key-template x/{key}", "--format etcd", "--format etcd", decoded},
		{`{"header":{"revision":2},"kvs":[` + etcd + `]}`, columns, "--format etcd", "--format etcd", decoded},
		{`{"result":[` + consul + `]}`, "--records result", "--format consul", "--records result --format consul", decoded},
		{`{"result":[` + consul + `]}`, "", "--records result --format consul", "--records result --format consul", decoded},
		{export, columns, "only if no key is selected", "", map[string]string{"3 session": "x, expiring"}},

		{mongo, "--key-column _id.$oid", "--key-template '{_id.$oid}'", "--key-template {_id.$oid}", map[string]string{"0 65ab": mongo}},
		{mongo, "--key-column _id", "--key-template '{_id.$oid}'", "--key-template {_id.$oid}", map[string]string{"0 65ab": mongo}},
		{mongo + "\n" + strings.Replace(mongo, "65ab", "65ac", 1), "", "--key-template '{_id.$oid}'", "--key-template {_id.$oid} --value-column n",
			map[string]string{"0 65ab": "1", "0 65ac": "1"}},
		{`{"id":1,"_id":{"$oid":"a"}}` + "\n" + `{"id":2,"_id":{"$oid":"b"}}`, "", "--key-template '{_id.$oid}'", "--key-template {_id.$oid} --value-column id",
			map[string]string{"0 a": "1", "0 b": "2"}},
		{`{"town":"a","price":1}` + "\n" + `{"town":"a","price":2}`, "", "--key-column FIELD", "--key-template {town}/{price} --value-column price",
			map[string]string{"0 a/1": "1", "0 a/2": "2"}},
		{`{"features":[` + feature + `]}`, "--key-template p/{id} --value-column name",
			"--records features --key-template 'p/{properties.id}' --value-column properties.name",
			"--records features --key-template p/{properties.id} --value-column properties.name", map[string]string{"0 p/1": "Ada"}},
		{`{"data":[` + feature + `]}`, "--records data --key-column id", "--key-template '{properties.id}'", "--records data --key-template {properties.id}",
			map[string]string{"0 1": feature}},

		{`{"data":[` + manyObjects + `]}`, "", "--records data --key-column id", "--records data --key-column id", many},
		{`{"id":"all","data":[` + manyObjects + `]}`, "--key-column id", "--records data --key-column id", "--records data --key-column id", many},
		{wrapped + "\n" + wrapped, "", "--records page.data --key-column id", "--records page.data --key-column id", rows},
		{wrapped, "--key-column id", "--records page.data --key-column id", "--records page.data --key-column id", rows},
		{wrapped, "--records data", "--records page.data --key-column id", "--records page.data --key-column id", rows},
		{`{"data":[{"key":"a","value":"1"}]}`, "", "--records", "--records data", map[string]string{"0 a": "1"}},
		{`{"1":` + one + `,"2":` + two + `}`, "--key-column id", "members of an object", "", rows},
		{`{"1":` + one + `,"2":` + two + `}`, "--records 1", "members of an object", "", rows},
	} {
		file := filepath.Join(t.TempDir(), "my data.json")
		if err := os.WriteFile(file, []byte(test.in), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, source := range []string{file, "-"} {
			name := fmt.Sprintf("import %s %s of %s", filepath.Base(source), test.flags, test.in)
			importAs := func(flags string) (code int, output string) {
				if _, err := node.db.Command(t.Context(), 0, []string{"FLUSHALL"}); err != nil {
					t.Fatal(err)
				}
				var out bytes.Buffer
				args := append([]string{"import", source, "--addr", node.addr}, strings.Fields(flags)...)
				code = run(t.Context(), args, strings.NewReader(test.in), &bytes.Buffer{}, &out)
				return code, out.String()
			}
			code, output := importAs(test.flags)
			if stored := storedRecords(t, node.addr); code == 0 || len(stored) > 0 || !strings.Contains(output, test.named) {
				t.Errorf("%s exits with %d and stores %q, want a refusal with %q\n%s", name, code, stored, test.named, output)
			}
			if strings.Contains(output, "jq") != strings.Contains(test.named, "members") || strings.Contains(output, "--format text") {
				t.Errorf("%s has advice that does not apply:\n%s", name, output)
			}
			code, output = importAs(test.right)
			if got := storedRecords(t, node.addr); code != 0 || !maps.Equal(got, test.want) {
				t.Errorf("%s: %q exits with %d and stores %q, want %q\n%s", name, test.right, code, got, test.want, output)
			}
		}
	}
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

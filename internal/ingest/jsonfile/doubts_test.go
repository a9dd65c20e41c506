package jsonfile

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

func convertWith(in string, content Content, consent Consent) (out, skipped string, err error) {
	consent.Skipped = func(what string) { skipped += what }
	c := Convert(strings.NewReader(in), content)
	c.RefuseDoubts(consent)
	lines, err := io.ReadAll(c)
	return string(lines), skipped, err
}

func TestOnlyTheNamedFlagSettlesADoubt(t *testing.T) {
	t.Parallel()
	const (
		a      = `{"key":"a","value":"db1"}` + "\n"
		b      = `{"key":"b","value":"db1"}` + "\n"
		etcdA  = `{"key_b64":"YQ==","value":"db1"}` + "\n"
		leased = `{"key":"Yg==","value":"ZGIx","lease":7}`
	)
	flags := map[string]Consent{
		"--skip-unsupported": {SkipUnsupported: true}, "--allow-incomplete": {AllowIncomplete: true}, "--last-wins": {LastWins: true},
	}
	for _, test := range []struct {
		content           Content
		in, doubt, flag   string
		before, all, skip string
	}{
		{Etcd, `{"kvs":[` + etcdEntry + "," + leased + "," + etcdEntry + `]}`, `record 2, key "b": it has a lease`, "--skip-unsupported",
			etcdA, etcdA + "\n" + etcdA, `record 2, key "b", which has a lease`},
		{Consul, `[{"Key":"a","Value":"ZGIx","Session":"adf4"}]`, `record 1, key "a": it has a session`, "--skip-unsupported",
			"", "\n", `record 1, key "a", which has a session`},
		{Consul, `[` + consulEntry + `,{"key":"b","flags":42,"value":"ZGIx"}]`, `record 2, key "b": its flags 42`, "--skip-unsupported",
			a, a + b, `the flags 42 of record 2, key "b"`},
		{Consul, `[{"key":"a","namespace":"team","value":"ZGIx"}]`, `its namespace "team"`, "--skip-unsupported",
			"", a, `the namespace "team" of record 1, key "a"`},
		{Consul, `[{"Key":"a","Partition":"eu","Value":"ZGIx"}]`, `its partition "eu"`, "--skip-unsupported",
			"", a, `the partition "eu" of record 1, key "a"`},
		{Etcd, `{"kvs":[` + etcdEntry + `],"more":true}`, "more keys after record 1", "--allow-incomplete", etcdA, etcdA, ""},
		{Etcd, `{"kvs":[{"key":"YQ=="}]}`, "--keys-only", "--allow-incomplete",
			`{"key_b64":"YQ==","value":""}` + "\n", `{"key_b64":"YQ==","value":""}` + "\n", ""},
		{Object, `{"b":"db1","\u0062":"db2"}`, `record 2, key "b": it would replace`, "--last-wins",
			b, b + `{"key":"b","value":"db2"}` + "\n", ""},
		{Consul, `[` + consulEntry + `] [{"key":"a"}]`, `record 2, key "a": it would replace`, "--last-wins",
			a, a + `{"key":"a","value":""}` + "\n", ""},
	} {
		out, _, err := convertWith(test.in, test.content, Consent{})
		if text := fmt.Sprint(err); out != test.before || !ingest.IsDoubt(err) || !strings.Contains(text, test.doubt) || !strings.HasSuffix(text, test.flag) {
			t.Errorf("%s: got %q, %v", test.in, out, err)
		}
		for flag, consent := range flags {
			out, skipped, err := convertWith(test.in, test.content, consent)
			if flag != test.flag && !ingest.IsDoubt(err) {
				t.Errorf("%s with %s: got %v, want a doubt", test.in, flag, err)
			}
			if flag == test.flag && (out != test.all || skipped != test.skip || err != nil) {
				t.Errorf("%s with %s: got %q, skipped %q, %v", test.in, flag, out, skipped, err)
			}
		}
	}
}

func TestOrdinaryExportsRaiseNoDoubt(t *testing.T) {
	t.Parallel()
	for in, content := range map[string]Content{
		`{"header":{"revision":1}}`: Etcd,
		`{"header":{"revision":3},"kvs":[{"key":"ZA==","version":1},` + etcdEntry + `],"more":false,"count":2}`: Etcd,
		`{"kvs":[{"key":"YQ==","create_revision":"2","value":"ZGIx","lease":"0"}]}`:                             Etcd,
		`[{"LockIndex":2,"Key":"a","Flags":0,"Value":null,"CreateIndex":3,"ModifyIndex":9,"Session":""}]`:       Consul,
		`[{"key":"a","flags":0,"value":"","namespace":"default","partition":"default"}]`:                        Consul,
		`{"a":1,"b":{"a":2,"a":3},"a":1}`: Object,
	} {
		want, _ := io.ReadAll(Convert(strings.NewReader(in), content))
		if got, skipped, err := convertWith(in, content, Consent{}); got != string(want) || skipped != "" || err != nil {
			t.Errorf("%s: got %q, skipped %q, %v", in, got, skipped, err)
		}
	}
}

// Empty values must not replace those of the cluster before the doubt comes.
func TestALongExportOfOnlyKeysIsDoubtedEarly(t *testing.T) {
	t.Parallel()
	out, _, err := convertWith(strings.Repeat(`{"key":"YQ=="}`, 10000), Etcd, Consent{})
	if !ingest.IsDoubt(err) || len(out) > 48<<10 {
		t.Errorf("got %v after %d bytes", err, len(out))
	}
}

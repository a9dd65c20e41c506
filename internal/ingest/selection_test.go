package ingest_test

import (
	"io"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/ingesttest"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

func TestRecordsWithASelectedKeyMustNotReplaceEachOther(t *testing.T) {
	t.Parallel()
	const orders = "customer,order\nada,1\nbob,2\n\"ada\",3"
	const replaced = `error: line 4 would replace an earlier record with the key "ada"; ...--last-wins...`
	checkTables(t, []tableCase{
		{orders, "--key-column 'customer'", "2: ada=1 / 3: bob=2 / " + replaced},
		{orders, "--header", "2: ada=1 / 3: bob=2 / " + replaced},
		{orders, "--key-template '{customer}'", "2: ... / 3: ... / " + replaced},
		{orders, "--header --last-wins", "2: ada=1 / 3: bob=2 / 4: ada=3"},
		{"id,n\n1,a\n1,a", "--header", "2: 1=a / 3: 1=a"},
		{"id,n\n,a\n,b", "--header", "2: =a / 3: =b"},
		{"key,value\na,1\na,2", "--header", "2: a=1 / 3: a=2"},
		{"a,1\na,2", "--delimiter ','", "1: a=1 / 2: a=2"},
	})
}

func TestKeysAreComparedWithoutTheirEscapes(t *testing.T) {
	t.Parallel()
	s := jsonfile.Select(strings.NewReader(`{"id":1}`+"\n"+`{"id":"\u0031"}`), &jsonfile.Shape{}, jsonfile.Fields{Key: ingest.Column("id")}, jsonfile.Consent{})
	s.RefuseRepeats()
	if got := describe(s); !matches(got, `1: 1={"id":1} / error: record 2 would replace an earlier record with the key "1"...`) {
		t.Error(got)
	}
}

func BenchmarkSelectRows(b *testing.B) {
	rows := "id,name,town\n" + strings.Repeat("12345,Ada Lovelace,London\n", 10000)
	key := ingesttest.Template(b, "users/{id}")
	for b.Loop() {
		if _, err := io.Copy(io.Discard, ingest.SelectRows(strings.NewReader(rows), ingest.Layout{}, ingest.Dialect{}, key)); err != nil {
			b.Fatal(err)
		}
	}
}

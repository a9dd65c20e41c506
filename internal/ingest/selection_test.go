package ingest_test

import (
	"io"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/ingesttest"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

func TestRowsWithDifferentValuesMustNotReplaceEachOther(t *testing.T) {
	t.Parallel()
	const orders = "customer,order\nada,1\nbob,2\n\"ada\",3"
	checkTables(t, []tableCase{
		{orders, "--header", `error: line 4 would replace an earlier record with the key "ada"; ...--last-wins...`},
		{orders, "--header --last-wins", "2: ada=1 / 3: bob=2 / 4: ada=3"},
		{"id,n\n1,a\n1,a", "--header", "2: 1=a / 3: 1=a"},
		{"id,n\n,a\n,b", "--header", "2: =a / 3: =b"},
	})
}

func TestKeysAreComparedWithoutTheirEscapes(t *testing.T) {
	t.Parallel()
	s := jsonfile.Select(strings.NewReader(`{"id":1}`+"\n"+`{"id":"\u0031"}`), &jsonfile.Shape{}, jsonfile.Fields{Key: ingest.Column("id")}, jsonfile.Consent{})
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

package ingest_test

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/ingesttest"
)

// FuzzTable reads any input in every dialect. Where the rows are well defined, it compares them with encoding/csv, or
// with a plain split if quotes are literal.
func FuzzTable(f *testing.F) {
	for _, rows := range []string{"1,3\" pipe,\"x\ny\"\n2,b\n3,c,d,,\n4,e,f,g", "1,\"open,x\nid,a,b\n,,\n2,y,z\"", "a\",\"b\na\",\"b\n", "id\tid\n\"\t\n"} {
		for _, isSet := range []bool{false, true} {
			f.Add(rows, isSet, false)
			f.Add(rows, isSet, true)
		}
	}
	key := ingesttest.Template(f, "{id}")
	f.Fuzz(func(t *testing.T, rows string, literalQuotes, shortRows bool) {
		dialect := ingest.Dialect{ShortRows: shortRows}
		if literalQuotes {
			dialect.Quotes = ingest.QuotesLiteral
		}
		_, _ = ingesttest.Read(ingest.SelectRows(strings.NewReader(rows), ingest.Layout{}, dialect, nil))
		_, _ = ingesttest.Read(ingest.SelectRows(strings.NewReader(rows), ingest.Layout{}, dialect, key))

		records, ok := referenceRows(rows, dialect)
		if !ok {
			return
		}
		var want []string
		for _, fields := range records {
			padded := append(slices.Clone(fields), "", "")
			isRepeat := slices.Equal(padded[:3], []string{"id", "a", "b"})
			hasExtras := strings.Join(padded[3:], "") != ""
			isTooShort := len(fields) < 3 && !shortRows
			if !isRepeat && !hasExtras && !isTooShort && fields[0] != "" {
				want = append(want, fmt.Sprintf("%q", padded[:3]))
			}
		}
		if got := readRows(t, ingest.SelectRows(strings.NewReader("id,a,b\n"+rows), ingest.Layout{HeaderLine: 1}, dialect, key)); !slices.Equal(got, want) {
			t.Errorf("%q %+v:\ngot  %s\nwant %s", rows, dialect, got, want)
		}
	})
}

// referenceRows splits rows without a Table. ok is false for input that a Table is meant to read in another way.
func referenceRows(rows string, dialect ingest.Dialect) (records [][]string, ok bool) {
	mayBeHeader := strings.Contains(strings.ToLower(strings.ReplaceAll(rows, "\nid,a,b\n", "")), "id")
	if !utf8.ValidString(rows) || strings.ContainsAny(rows, "\r\t \x00\x1a\ufeff\u00a0") || mayBeHeader {
		return nil, false
	}
	if dialect.Quotes == ingest.QuotesLiteral || !hasFieldStartingWithQuote(rows) {
		for line := range strings.SplitSeq(rows, "\n") {
			records = append(records, strings.Split(line, ","))
		}
		return records, true
	}
	r := csv.NewReader(strings.NewReader(rows))
	r.FieldsPerRecord = -1
	records, err := r.ReadAll()
	return records, err == nil
}

func hasFieldStartingWithQuote(rows string) bool {
	return strings.Contains("\n"+rows, "\n\"") || strings.Contains(rows, `,"`)
}

// readRows returns the fields id, a and b of the records.
func readRows(t *testing.T, s *ingest.Selection) (rows []string) {
	s.Reject = func(int64, error) {}
	for records := json.NewDecoder(s); ; {
		var record struct{ Value string }
		err := records.Decode(&record)
		if errors.Is(err, io.EOF) {
			return rows
		}
		var row struct{ ID, A, B string }
		if err = errors.Join(err, json.Unmarshal([]byte(record.Value), &row)); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, fmt.Sprintf("%q", []string{row.ID, row.A, row.B}))
	}
}

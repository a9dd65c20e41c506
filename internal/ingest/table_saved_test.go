package ingest_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// savedTable draws a table of keys and values, and writes it as spreadsheets and people do.
type savedTable struct {
	*rand.Rand
	delimiter, ending, trailer string
	quotesAll                  bool
	text                       strings.Builder
}

func (s *savedTable) pick(options ...string) string { return options[s.IntN(len(options))] }

func (s *savedTable) writeRow(fields ...string) {
	for i, field := range fields {
		if i > 0 {
			s.text.WriteString(s.delimiter)
		}
		if s.quotesAll || strings.ContainsAny(field, s.delimiter[:1]+"\"\r\n") {
			field = `"` + strings.ReplaceAll(field, `"`, `""`) + `"`
		}
		s.text.WriteString(field)
	}
	s.text.WriteString(s.trailer + s.ending)
}

// draw writes a table, and returns flags that describe it and its records.
func (s *savedTable) draw() (flags string, want []string) {
	s.delimiter = s.pick(",", ";", "\t", "|", ", ")
	s.ending = s.pick("\n", "\r\n", "\r")
	s.trailer = s.pick("", "", s.delimiter[:1])
	s.quotesAll = s.IntN(4) == 0
	s.text.WriteString(s.pick("", "\ufeff"))
	header := s.pick("", "key,value", "sku,price", ",price", "#sku,price", "item\ncode,price")
	declared := "--header"
	if header != "" && s.IntN(3) == 0 {
		title := s.pick("Prices", "Prices/", "Prices/March", "Prices, March/")
		gap := s.pick("", s.ending, s.delimiter[:1]+s.ending)
		s.writeRow(strings.Split(title, "/")...)
		s.text.WriteString(gap)
		if title == "Prices/March" && gap == "" { // --header would say that this row is the header.
			declared = "--header-line 2"
		}
	}
	if header != "" {
		s.writeRow(strings.Split(header, ",")...)
		flags = s.pick("", declared, "--key-column 1", "--value-column 'price'")
	}
	if header == "" {
		flags = "--header=false"
	}
	if flags == "--key-column 1" {
		flags += " " + declared
	}
	values := []string{"5", "1,5", "Leeds, UK 2", "a;1", "a|1", "3\" pipe", "\"1\"", "1\n2", "1\r2", "1\r\n2", "é1"}
	s.Shuffle(len(values), func(i, j int) { values[i], values[j] = values[j], values[i] })
	values = values[:1+s.IntN(3)]
	for i := range 2 + s.IntN(30) {
		record := []string{fmt.Sprint("P", i), s.pick(values...)}
		s.writeRow(record...)
		want = append(want, fmt.Sprintf("%q", record))
	}
	return flags, want
}

func TestSavedTableIsReadRightOrFails(t *testing.T) {
	t.Parallel()
	const tables = 3000
	right := 0
	for seed := range uint64(tables) {
		table := savedTable{Rand: rand.New(rand.NewPCG(seed, 0))}
		flags, want := table.draw()
		s := selectRows(t, strings.NewReader(table.text.String()), flags+" --last-wins")
		isRejected := false
		s.Reject = func(int64, error) { isRejected = true }
		out, err := io.ReadAll(s)
		if err != nil || isRejected || bytes.Contains(out, []byte(`{"key":"",`)) { // A node rejects an empty key.
			continue
		}
		var got []string
		for line := range strings.Lines(string(out)) {
			var record struct{ Key, Value string }
			if json.Unmarshal([]byte(line), &record) == nil {
				got = append(got, fmt.Sprintf("%q", []string{record.Key, record.Value}))
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: %q %s:\ngot  %s\nwant %s", seed, table.text.String(), flags, got, want)
		}
		right++
	}
	if right < tables/2 {
		t.Errorf("only %d of %d tables were read without a question", right, tables)
	}
}

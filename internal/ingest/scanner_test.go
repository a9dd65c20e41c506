package ingest

import (
	"errors"
	"io"
	"strings"
	"testing"
)

// Each line opens a quoted field, and also continues that of the line above.
func TestUnclosedQuotesAreParsedInLinearTime(t *testing.T) {
	t.Parallel()
	const rows = 1000
	for _, delimiter := range []string{",", "\t"} {
		line := `a"` + delimiter + "\"b\n"
		for _, limit := range []int{rows * len(line) / 4, 2 * rows * len(line)} {
			s := scanner{lines: NewLines(strings.NewReader(strings.Repeat(line, rows)), nil, limit), delimiter: delimiter[0]}
			fields := 0
			for number := range int64(rows) {
				if err := s.scan(); s.row.line != number+1 || !errors.Is(err, ErrOpenQuote) {
					t.Fatalf("%q: got line %d and %v, want an unclosed quote on line %d", line, s.row.line, err, number+1)
				}
				fields += s.row.columns
			}
			if err := s.scan(); !errors.Is(err, io.EOF) || fields > 2*rows {
				t.Errorf("%q: parsed %d fields of %d lines, and ended with %v", line, fields, rows, err)
			}
		}
	}
}

func TestMemoryDoesNotGrowWithInput(t *testing.T) {
	t.Parallel()
	lines := NewLines(strings.NewReader(strings.Repeat("x", 4<<20)), nil, 1100)
	if _, err := lines.Line(); !IsBadLine(err) || len(lines.buf) > 2*BufferSize {
		t.Errorf("a long line: %v, with a buffer of %d bytes", err, len(lines.buf))
	}
	table := NewTable(NewLines(strings.NewReader(`a,"`+strings.Repeat("xy\n", 1<<20)), nil, 2100), Layout{}, nil)
	for line := range int64(2) {
		if row, err := table.Next(); !IsBadLine(err) || row.Line != line+1 {
			t.Errorf("line %d: %v", row.Line, err)
		}
	}
	if n := cap(table.row.text) + len(table.lines.buf); n > 2*BufferSize {
		t.Errorf("an unclosed quote took %d bytes", n)
	}
	table = NewTable(NewLines(strings.NewReader("key,value\na,1"+strings.Repeat(",", 1<<20)), nil, 2<<20), Layout{}, nil)
	if row, err := table.Next(); err != nil || string(row.Value) != "1" || len(table.row.ends) > maxColumns {
		t.Errorf("a line of delimiters: %v, with %d fields", err, len(table.row.ends))
	}
}

func TestTableWithAHeaderDoesNotWaitForMoreRows(t *testing.T) {
	t.Parallel()
	rest := strings.NewReader("b;2\n")
	table := NewTable(NewLines(io.MultiReader(strings.NewReader("key;value\na;1\n"), rest), nil, 1000), Layout{}, nil)
	if row, err := table.Next(); err != nil || string(row.Key) != "a" || rest.Len() == 0 {
		t.Errorf("got %q and %v, with %d bytes unread", row.Key, err, rest.Len())
	}
}

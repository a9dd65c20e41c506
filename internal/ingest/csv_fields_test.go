package ingest

import (
	"errors"
	"io"
	"strings"
	"testing"
)

// tableCase is a table and what a Selection makes of it.
type tableCase struct {
	in       string
	template string // "" reads a key and a value
	layout   Layout
	want     []string // the records, rejections, warnings and error; a final ... matches any text
}

func checkTables(t *testing.T, cases []tableCase) {
	t.Helper()
	for _, test := range cases {
		var key *Template
		if test.template != "" {
			key = mustParse(t, test.template)
		}
		s := SelectRows(strings.NewReader(test.in), test.layout, key)
		s.CountRepeats()
		out, err := readSelection(s)
		if err != nil {
			out += "\nerror: " + err.Error()
		}
		got := strings.Split(strings.TrimSpace(strings.ReplaceAll(out, " application/json", "")), "\n")
		matches := len(got) == len(test.want)
		for i := 0; matches && i < len(got); i++ {
			start, isPrefix := strings.CutSuffix(test.want[i], "...")
			matches = got[i] == start || isPrefix && strings.HasPrefix(got[i], start)
		}
		if !matches {
			t.Errorf("%.200q: got\n%s\nwant\n%s", test.in, strings.Join(got, "\n"), strings.Join(test.want, "\n"))
		}
	}
}

func TestQuoteInsideAnUnquotedFieldIsLiteral(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{in: "a1,3\" pipe\nb\"2,say \"\"hi\"\"\nc3,\"x,y\"", want: []string{`1: a1=3" pipe`, `2: b"2=say ""hi""`, "3: c3=x,y"}},
		{in: "id|size \"\n1|3\"", template: "{id}", want: []string{`2: 1={"id":"1","size \"":"3\""}`}},
		{in: "a1, \"x\"\nb2, \"y\"", want: []string{`1: a1= "x"`, `2: b2= "y"`, "warning: line 1 has a space before a quote..."}},
		{in: `a;"1,5"`, want: []string{"1! " + ErrSeparator.Error()}},
		{in: `a;b,"1"`, want: []string{"1: a;b=1"}},
	})
}

// Each line opens a quoted field, and also continues that of the line above.
func TestUnclosedQuotesAreParsedInLinearTime(t *testing.T) {
	t.Parallel()
	const rows = 1000
	for _, delimiter := range []string{",", "\t"} {
		line := `a"` + delimiter + "\"b\n"
		for _, limit := range []int{rows * len(line) / 4, 2 * rows * len(line)} {
			table := NewTable(NewLines(strings.NewReader(strings.Repeat(line, rows)), nil, limit), Layout{}, func(string) {})
			fields := 0
			for number := range int64(rows) {
				if row, err := table.Next(); row.Line != number+1 || !errors.Is(err, ErrOpenQuote) {
					t.Fatalf("%q: got line %d and %v, want an unclosed quote on line %d", line, row.Line, err, number+1)
				}
				fields += table.columns
			}
			if _, err := table.Next(); !errors.Is(err, io.EOF) || fields > 2*rows {
				t.Errorf("%q: parsed %d fields of %d lines, and ended with %v", line, fields, rows, err)
			}
		}
	}
}

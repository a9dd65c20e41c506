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
	dialect  Dialect
	want     []string // the records, rejections, warnings and error; a final ... matches any text
}

func checkTables(t *testing.T, cases []tableCase) {
	t.Helper()
	for _, test := range cases {
		var key *Template
		if test.template != "" {
			key = mustParse(t, test.template)
		}
		s := SelectRows(strings.NewReader(test.in), test.layout, test.dialect, key)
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
		{in: "a1\t \"x\" y", want: []string{`1: a1= "x" y`}},
		{in: `1|"Smith, John"`, want: []string{`1: 1|"Smith= John"`, `warning: line 1 has a quote after "|", but is split at commas...`}},
		{in: `1|"Smith, John"`, layout: Layout{Delimiter: ','}, want: []string{`1: 1|"Smith= John"`}},
		{in: "a|3\" pipe, red\nb|x\nc|y", want: []string{`1: a=3" pipe, red`, "2: b=x", "3: c=y"}},
		{in: "item,price\n3\" pipe,\"1,5\"\ntee,2", want: []string{"1: item=price", `2: 3" pipe=1,5`, "3: tee=2", "warning: line 1..."}},
		{in: "Pipes 3\"\nid,a\n1,2", template: "{id}", want: []string{"error: header on line 1..."}},
		{in: "size 3\",\nn,id\nm,2", layout: Layout{Header: true}, want: []string{"2: n=id", "3: m=2"}},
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

func TestLiteralQuotes(t *testing.T) {
	t.Parallel()
	const (
		songs  = "a\t\"Half open\nb\tPlain\nc\tMix 12\"\n"
		advice = "; if quotes are ordinary characters in this file, import with --literal-quotes"
	)
	literal := Dialect{LiteralQuotes: true}
	checkTables(t, []tableCase{
		{in: songs, want: []string{"1: a=Half open", "b\tPlain", "c\tMix 12", "warning: a quoted field spans lines 1 to 3, which are read as one row" + advice}},
		{in: songs, dialect: literal, want: []string{`1: a="Half open`, "2: b=Plain", `3: c=Mix 12"`}},
		{in: "a1,\"x\ny\"", want: []string{"1: a1=x", "y"}},
		{in: "a1\t\"Blue\" again\nb2\t\"open", want: []string{"1! unexpected text after a closing quote" + advice, "2! missing closing quote" + advice}},
		{in: "a1,1\n\"b2,2\nc3,3\"", want: []string{"1: a1=1", "2! expected 2 columns, found 1; if the missing fields are empty, import with --short-rows" + advice}},
		{in: "\"a;1\n\"b;\"\"", layout: Layout{Delimiter: ';'}, dialect: literal, want: []string{`1: "a=1`, `2: "b=""`}},
		{in: "\"a1\t1\n\"b2\t2", dialect: literal, want: []string{`1: "a1=1`, `2: "b2=2`}},
		{in: "\"Title\n\"size\tid\n\"3\t1", template: "{id}", dialect: literal,
			want: []string{`3: 1={"\"size":"\"3","id":"1"}`, "warning: skipped line 1..."}},
	})
}

func TestRaggedRows(t *testing.T) {
	t.Parallel()
	const short = "expected 3 columns, found 2; if the missing fields are empty, import with --short-rows"
	checkTables(t, []tableCase{
		{in: "id,a\n1,x,\n2,,,\"\"\n3,x,,y\n4,x, ", template: "{id}",
			want: []string{`2: 1={"id":"1","a":"x"}`, `3: 2={"id":"2","a":""}`, "4! expected 2 columns, found 4", "5! expected 2 columns, found 3"}},
		{in: "key,value\na,1,", want: []string{"2: a=1"}},
		{in: "a1,1,\nb2,2,", want: []string{"1: a1=1", "2: b2=2"}},
		{in: "a1,1,\nb2,2,x", want: []string{"1: a1=1", "2! expected 2 columns, found 3", "warning: line 2 has 3 columns..."}},
		{in: "id,a,b\n1,x", template: "{id}", want: []string{"2! " + short}},
		{in: "a,id,b\nx,1\ny\n,\nx,2,y,z", template: "{id}", dialect: Dialect{ShortRows: true},
			want: []string{`2: 1={"a":"x","id":"1","b":""}`, `3! field "id" is empty, but the key needs it`, "5! expected 3 columns, found 4"}},
		{in: "key,value\na,1\nb\n\"c\"", dialect: Dialect{ShortRows: true}, want: []string{"2: a=1", "3: b=", "4: c="}},
		{in: "a 1\nb 2", dialect: Dialect{ShortRows: true}, want: []string{"error: found no delimiter..."}},
	})
}

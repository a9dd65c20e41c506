package ingest_test

import (
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/ingesttest"
)

// tableCase is a table and what a Selection makes of it.
type tableCase struct {
	in    string
	flags string // as for thunderdb import
	want  string // the records, rejections and error, separated by " / "; ... matches any text
}

var flagPattern = regexp.MustCompile(`--([a-z-]+(?:=false)?)(?: '([^']*)'| (\d+))?`)

// selectRows reads a table like thunderdb import with flags, whose values are numbers or in single quotes.
func selectRows(t *testing.T, input io.Reader, flags string) *ingest.Selection {
	t.Helper()
	var layout ingest.Layout
	var dialect ingest.Dialect
	var key *ingest.Template
	for _, flag := range flagPattern.FindAllStringSubmatch(flags, -1) {
		switch value := flag[2] + flag[3]; flag[1] {
		case "header":
			layout.Header = true
		case "header=false":
			layout.NoHeader = true
		case "header-line":
			layout.HeaderLine, _ = strconv.Atoi(value)
		case "key-column":
			layout.KeyColumn = value
		case "value-column":
			layout.ValueColumn = value
		case "key-template":
			key = ingesttest.Template(t, value)
		case "delimiter":
			layout.Delimiter = strings.Replace(value, "tab", "\t", 1)[0]
			layout.TrimSpaces = strings.HasSuffix(value, " ")
			layout.KeepSpaces = !layout.TrimSpaces
		case "literal-quotes":
			dialect.Quotes = ingest.QuotesLiteral
		case "literal-quotes=false":
			dialect.Quotes = ingest.QuotesEnclose
		case "short-rows":
			dialect.ShortRows = true
		case "last-wins":
			layout.LastWins = true
		default:
			t.Fatalf("unknown flag %s", flag[0])
		}
	}
	return ingest.SelectRows(input, layout, dialect, key)
}

// describe returns what a Selection gives, in the form of tableCase.want.
func describe(s *ingest.Selection) string {
	out, err := ingesttest.Read(s)
	if err != nil {
		out += "\nerror: " + err.Error()
	}
	out = strings.ReplaceAll(strings.TrimLeft(out, "\n"), " application/json", "")
	return regexp.MustCompile(`\n(\d+[:!]|error:) `).ReplaceAllString(out, " / $1 ")
}

func matches(got, want string) bool {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(want), `\.\.\.`, `(?:[^/]|/[^ ])*`)
	return regexp.MustCompile("^" + pattern + "$").MatchString(got)
}

// checkTables reads each table at once. It also reads it byte by byte, unless it stops with a doubt, which may then come later.
func checkTables(t *testing.T, cases []tableCase) {
	t.Helper()
	for _, test := range cases {
		inputs := []io.Reader{iotest.DataErrReader(strings.NewReader(test.in))}
		if !strings.Contains(test.want, "error: ") {
			inputs = append(inputs, iotest.OneByteReader(strings.NewReader(test.in)))
		}
		for _, input := range inputs {
			if got := describe(selectRows(t, input, test.flags)); !matches(got, test.want) {
				t.Errorf("%.200q %s:\ngot  %s\nwant %s", test.in, test.flags, got, test.want)
				break
			}
		}
	}
}

// doubtCase is a table that can be read in several ways.
type doubtCase struct {
	in      string
	flags   string
	cause   string            // a part of the error, as in tableCase
	options map[string]string // flags that the error must suggest, and what each gives, as in tableCase
}

// checkDoubts checks that each table gives no record, and that the suggested flags settle it.
func checkDoubts(t *testing.T, cases []doubtCase) {
	t.Helper()
	for _, test := range cases {
		got, err := ingesttest.Read(selectRows(t, iotest.DataErrReader(strings.NewReader(test.in)), test.flags))
		if !ingest.IsDoubt(err) || got != "" || !matches(err.Error(), "..."+test.cause+"...") {
			t.Errorf("%.200q %s: got %q and %v, want only a doubt with %q", test.in, test.flags, got, err, test.cause)
			continue
		}
		for flags, want := range test.options {
			if !strings.Contains(err.Error(), flags) {
				t.Errorf("%.200q %s: %q does not suggest %s", test.in, test.flags, err, flags)
			}
			checkTables(t, []tableCase{{test.in, test.flags + " " + flags, want}})
		}
	}
}

func TestQuoteInsideAnUnquotedFieldIsLiteral(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"a1,3\" pipe\nb\"2,say \"\"hi\"\"\nc3,\"x,y\"", "--header=false", `1: a1=3" pipe / 2: b"2=say ""hi"" / 3: c3=x,y`},
		{"id|size \"\n1|3\"", "--key-template '{id}'", `2: 1={"id":"1","size \"":"3\""}`},
		{"a1\t \"x\" y", "--header=false --delimiter 'tab'", `1: a1= "x" y`},
		{"a|3\" pipe, red\nb|x\nc|y", "--header=false", `1: a=3" pipe, red / 2: b=x / 3: c=y`},
		{"Pipes 3\"\nid,a\n1,2", "--key-template '{id}'", `3: 1={"id":"1","a":"2"}`},
		{"a\t1,5\nb\t2,5\"", "--header=false", `1: a=1,5 / 2: b=2,5"`},
	})
}

func TestLiteralQuotes(t *testing.T) {
	t.Parallel()
	const advice = "; if no field of this file is quoted, import with --literal-quotes"
	checkTables(t, []tableCase{
		{"a1,\"x\ny\"", "--header=false", "1: a1=x\ny"},
		{"a1\t\"x\ny\"\nb2\t2", "--header=false", "1: a1=x\ny / 3: b2=2"},
		{"a0\t0\na1\t\"Blue\" again\nb2\t\"open", "--header=false", "1: a0=0 / 2! unexpected text after a closing quote" + advice + " / 3! missing closing quote" + advice},
		{"a1,1\n\"b2,2\nc3,3\"", "--header=false", "1: a1=1 / 2! expected 2 columns, found 1"},
		{"key,value\n\"a\",\"1\"x", "", "2! unexpected text after a closing quote"},
		{"\"a;1\n\"b;\"\"", "--header=false --delimiter ';' --literal-quotes", `1: "a=1 / 2: "b=""`},
		{"\"a1\t1\n\"b2\t2", "--header=false --literal-quotes", `1: "a1=1 / 2: "b2=2`},
		{"\"Title\n\"size\tid\n\"3\t1", "--key-template '{id}' --literal-quotes", `3: 1={"\"size":"\"3","id":"1"}`},
	})
}

func TestQuoteInTSVDoesNotSwallowRows(t *testing.T) {
	t.Parallel()
	checkDoubts(t, []doubtCase{
		{"z\t0\na\t\"Half open\nb\tPlain\nc\tMix 12\"\n", "--header=false", "a quote on line 2 joins the lines up to 4", map[string]string{
			"--literal-quotes":       `1: z=0 / 2: a="Half open / 3: b=Plain / 4: c=Mix 12"`,
			"--literal-quotes=false": "1: z=0 / 2: a=Half open\nb\tPlain\nc\tMix 12",
		}},
		{"a1\t\"open\nb\"\n", "--header=false --short-rows", "line 1", map[string]string{"--literal-quotes": `1: a1="open / 2: b"=`}},
	})
}

func TestSpacesAfterDelimiters(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"\"id\", \"town\"\n\"1\", \"Ashby, Kent\"", "--key-template '{id}'", `2: 1={"id":"1","town":"Ashby, Kent"}`},
		{"key | value\na   | 1\nb   | \" 2\" ", "", "2: a=1 / 3: b= 2"},
		{"key,value\na, \nb,x y", "", "2: a= / 3: b=x y"},
		{"1, a\n2, b\n3,", "", "1: 1=a / 2: 2=b / 3: 3="},
		{"id, a,b\n 1, x,y", "--key-column 'id' --value-column 'a'", "2:  1= x"},
		{"key,value\n" + strings.Repeat("a,1\n", ingest.SampleRows) + "b, \"y\"\nc,3", "",
			strings.Repeat("...: a=1 / ", ingest.SampleRows) + "22! a quoted field has spaces outside its quotes / 23: c=3"},
	})
	checkDoubts(t, []doubtCase{
		{"key,value\na, 1\nb, 2", "", "rows from line 2 have a space", map[string]string{
			"--delimiter ', '": "2: a=1 / 3: b=2", "--delimiter ','": "2: a= 1 / 3: b= 2",
		}},
		{"key\tvalue\n1\t a", "", "line 2 have a space", map[string]string{"--delimiter 'tab '": "2: 1=a"}},
		{"key,value\na,1\nb, \"y\"", "", "line 3 has spaces around a quoted field", map[string]string{"--delimiter ', '": "2: a=1 / 3: b=y"}},
	})
}

// everyLayout reads rows of a number and a word, with each kind of header and flags.
var everyLayout = []struct{ header, flags string }{
	{"", ""},
	{"", "--header=false"},
	{"", "--key-column 1 --value-column 2"},
	{"key,value\n", ""},
	{"key,value\n", "--header"},
	{"sep=,\nkey,value\n", ""},
	{"n,word\n", ""},
	{"n,word\n", "--header"},
	{"n,word\n", "--header-line 1"},
	{"n,word\n", "--key-column 'n' --value-column 'word'"},
	{"n,word\n", "--key-template '{n}' --value-column 'word'"},
}

func TestOddSpaceIsDataAndRepeatIsADoubtInEveryLayout(t *testing.T) {
	t.Parallel()
	for _, layout := range everyLayout {
		checkTables(t, []tableCase{{layout.header + "1,a\n2, b", layout.flags, "...: 1=a / ...: 2= b"}})
		checkDoubts(t, []doubtCase{{layout.header + "1,a\n1,b", layout.flags, `would replace an earlier record with the key "1"`, map[string]string{
			"--last-wins": "...: 1=a / ...: 1=b",
		}}})
	}
	checkDoubts(t, []doubtCase{{"n,a,b\n1,x,y\n1,x,z", "--key-template '{n}'", "line 3 would replace", nil}})
}

func TestFurtherFieldsDoNotMatterIfTheColumnsAreSelected(t *testing.T) {
	t.Parallel()
	const numbers = "--header=false --key-column 1 --value-column 2"
	checkTables(t, []tableCase{
		{"ci,dog\nbuwch,cow,f\nceffyl,horse", numbers, "1: ci=dog / 2: buwch=cow / 3: ceffyl=horse"},
		{"buwch,cow,f\nci,dog\ncath", numbers, "1: buwch=cow / 2: ci=dog / 3! expected 2 columns, found 1..."},
		{"cy,en\nci,dog\nbuwch,cow,f", "--key-column 'en' --value-column 'cy'", "2: dog=ci / 3: cow=buwch"},
		{"cy,en\nbuwch,cow,f", "--key-template 'cy/{cy}' --value-column 'en'", "2: cy/buwch=cow"},
	})
}

func TestRaggedRows(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"id,a\n1,x,\n2,,,\"\"\n3,x,,y\n4,x, ", "--key-template '{id}'",
			`2: 1={"id":"1","a":"x"} / 3: 2={"id":"2","a":""} / 4! expected 2 columns, found 4 / 5! expected 2 columns, found 3`},
		{"id,a,b\n1,x", "--key-template '{id}'", "2! expected 3 columns, found 2"},
		{"a,id,b\nx,1\ny\n,\nx,2,y,z", "--key-template '{id}' --short-rows",
			`2: 1={"a":"x","id":"1","b":""} / 3! field "id" is empty, but the key needs it / 5! expected 3 columns, found 4`},
		{"key,value\na,1\nb\n\"c\"\n# note", "--short-rows", "2: a=1 / 3: b= / 4: c= / 5! expected 2 columns, found 1"},
		{"a 1\nb 2", "--header=false --short-rows", "error: found no delimiter..."},
		{"a1,1\nb2,2,x", "--header=false", "1: a1=1 / 2! expected 2 columns, found 3"},
	})
}

func TestDelimiterAtTheEndOfEachLineIsNoColumn(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"key,value\na,1,", "", "2: a=1"},
		{"key,value,\na,1,\nb,2", "", "2: a=1 / 3: b=2"},
		{"a1,1,\nb2,2,", "--header=false", "1: a1=1 / 2: b2=2"},
		{"a1,1,\nb2,2,", "--header=false --key-column 2", "1: 1=a1 / 2: 2=b2"},
		{"sku;price;\nP1;5;\nP2;;", "--header", "2: P1=5 / 3: P2="},
		{"sku|price|\nP1|5|", "--key-column 'price'", "2: 5=P1"},
	})
}

func TestNoColumnIsDroppedUnlessTheValueIsSelected(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"key,value,note\na,1,", "", "2: a=1"},
		{",key,value\n0,a,1\n1,b,2", "", "2: a=1 / 3: b=2"},
		{"\"\",\"key\",\"value\"\n\"1\",\"a\",1\n\"2\",\"b\",2", "", "2: a=1 / 3: b=2"},
		{"1,a,m", "--header=false --key-column 2 --value-column 3", "1: a=m"},
	})
	checkDoubts(t, []doubtCase{
		{"key,value,ttl\na,1,\nb,2,60", "", `line 3 has data in column "ttl"`, map[string]string{"--value-column 2": "2: a=1 / 3: b=2"}},
		{",key,value\n7,a,1", "", "line 2 has data in column 1", map[string]string{"--value-column 3": "2: a=1"}},
		{"id,value,unit\n1,5,kg", "--key-column 'id'", `"unit"`, map[string]string{"--value-column 2": "2: 1=5"}},
		{"a1,1,\nb2,2,x", "--header=false", "found 3 columns; select two", nil},
	})
}

func TestCRIsKeptInQuotesAndMayEndLines(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"a1,\"x\ry\"\rb2,\"x\ny\r\nz\"\rc3,3\r", "--header=false", "1: a1=x\ry / 3: b2=x\ny\r\nz / 6: c3=3"},
		{"key;\"va\nlue\"\ra;1\r", "--header", "3: a=1"},
		{"a1;\"x\ry\"\nb2;2\n", "--header=false", "1: a1=x\ry / 2: b2=2"},
		{"a1,\"x\ry\"", "--header=false", "1: a1=x\ry"},
		{"a1,1\r\r\nb2,2\r\r\n", "--header=false", "1: a1=1 / 2: b2=2"},
		{"a1,x\ry\nb2,2\n", "--header=false", "1! carriage return... / 2: b2=2"},
	})
}

package records

import (
	"bytes"
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/txn"
)

// bareNode has only a transaction layer. Parsers use nothing else of a node.
type bareNode struct{ service.Node }

func (bareNode) Engines() service.Engines {
	return service.Engines{Transactions: txn.Unavailable(node.ErrNotReady)}
}

func newService(key, value int) *service.Service {
	return service.New(service.Config{
		Limits: service.Limits{Key: key, Value: value}, Memory: clientmem.New(budget.New(1<<30), time.Second),
		Now: func() time.Time { return time.Unix(1_000_000, 0) },
	}, bareNode{})
}

const doubtPrefix = "doubt: "

// parseAll returns what a parser makes of an input, a line each: the number,
// and the record or the error.
func parseAll(t testing.TB, s *service.Service, format client.Format, in io.Reader) []string {
	t.Helper()
	return parseWith(t, s, Options{Format: format}, in)
}

func parseWith(t testing.TB, s *service.Service, opts Options, in io.Reader) []string {
	t.Helper()
	p, err := NewParser(s, in, opts)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	var rec node.Record
	for {
		switch err := p.Next(&rec); {
		case err == nil:
			line := fmt.Sprintf("%d: %q = %q %s", rec.Line, rec.Key, rec.Value, rec.ContentType)
			if rec.Expires != 0 {
				line += fmt.Sprint(" until ", rec.Expires)
			}
			all = append(all, line)
		case errors.Is(err, io.EOF):
			return all
		case ingest.IsDoubt(err):
			return append(all, doubtPrefix+err.Error())
		case ingest.IsBadLine(err):
			all = append(all, fmt.Sprintf("%d: %v", rec.Line, err))
		default:
			return append(all, err.Error())
		}
	}
}

func TestParsers(t *testing.T) {
	t.Parallel()
	const text, binary, mark = " text/plain; charset=utf-8", " application/octet-stream", charset.Mark
	const outside = "want a time after 1970-01-01T00:00:00Z and before the year 10000 in UTC"
	const short = "expected 2 columns, found 1"
	const wide = "expected 2 columns, found 3"
	long := strings.Repeat("v", 300<<10)
	for name, test := range map[string]struct {
		format client.Format
		in     string
		want   []string
	}{
		"text": {client.Text, "a 1\nb  2 3\r\n\n \t\r\nbad\n x\nc \n\xff \xfe\nlast 1",
			[]string{`1: "a" = "1"` + text, `2: "b" = " 2 3"` + text, "5: no space or tab between key and value",
				"6: the key is empty", `7: "c" = ""` + text, "8: " + ingest.ErrCharset.Error(), `9: "last" = "1"` + text}},
		"text from Windows": {client.Text, mark + "a 1\r\n" + mark + "b 2\r\r\n" + mark + "\r\nc\t3 4\r\nd 5\re 6\r\nf\x00 \x007\n\x1a",
			[]string{`1: "a" = "1"` + text, `2: "b" = "2"` + text, `4: "c" = "3 4"` + text, "5: " + ingest.ErrReturn.Error(),
				"6: " + ingest.ErrCharset.Error()}},
		"csv with two marks": {client.CSV, mark + mark + "key;value\r\na;1\r\n", []string{`2: "a" = "1"` + text}},
		"text in UTF-16":     {client.Text, utf16le(mark + "ü 1\r\nb 😀\r\n"), []string{`1: "ü" = "1"` + text, `2: "b" = "😀"` + text}},
		"text too long": {client.Text, "a 1\nb " + long + "\nc 3\n" + long + "\nd 4\ne " + long,
			[]string{`1: "a" = "1"` + text, "2: " + ingest.ErrLongLine.Error(), `3: "c" = "3"` + text,
				"4: " + ingest.ErrLongLine.Error(), `5: "d" = "4"` + text, "6: " + ingest.ErrLongLine.Error()}},
		"text above the limits": {client.Text, strings.Repeat("k", 21) + " v\na " + strings.Repeat("v", 51) + "\nb 2\n",
			[]string{"1: the key has 21 bytes, the limit is 20; " + validate.LongKeyAdvice,
				"2: the value of 51 bytes is above the limit of 50 bytes",
				`3: "b" = "2"` + text}},
		"csv": {client.CSV, "key,value\na,1\r\n\"b\"\"x\",\"2,\r\n3\"\n\nc,\"\"\nkey,value\nd,4",
			[]string{`2: "a" = "1"` + text, `3: "b\"x" = "2,\r\n3"` + text, `6: "c" = ""` + text,
				`8: "d" = "4"` + text}},
		"csv without a header": {client.CSV, "\nKeys,valued\n,x\n",
			[]string{`2: "Keys" = "valued"` + text, "3: the key is empty"}},
		"csv with a header": {client.CSV, mark + "\"Key\", \"VALUE\"\r\nkey,value\r\n\"" + mark + "a\",\"1\r\n" + mark + "2\"\r\n" + mark + "key,value\r\nb,3\r\n",
			[]string{`3: "\ufeffa" = "1\r\n\ufeff2"` + text, `6: "b" = "3"` + text}},
		"csv with semicolons": {client.CSV, "key;value\na;1,5\n\"b\";\"2;3\"\n", []string{`2: "a" = "1,5"` + text, `3: "b" = "2;3"` + text}},
		"csv with its columns swapped": {client.CSV, "Value;Key\n1,5;a\n;\n\"\";\"\"\n;b\n2;\n",
			[]string{`2: "a" = "1,5"` + text, `5: "b" = ""` + text, "6: the key is empty"}},
		"csv of an old Mac": {client.CSV, "a,1\rb,\"2\r3\"\r", []string{`1: "a" = "1"` + text, `2: "b" = "2\r3"` + text}},
		"csv with mixed line endings": {client.CSV, "a,1\rb,\"2\"\r\n\"a\",\"1\"\r\"b\",\"2\"\r",
			[]string{"1: " + ingest.ErrReturn.Error(), "2: " + ingest.ErrReturn.Error()}},
		"csv that says its separator": {client.CSV, "sep=\t\nKey\tValue\na;b\t1,5\n", []string{`3: "a;b" = "1,5"` + text}},
		"csv that does not say it": {client.CSV, "a;1,5\n\"a\";1\na\t1\n\"a;b\",1\nc,d;e\nb,2\rc,3\n\"d\",\"\xfc\"\n",
			[]string{"1: " + ingest.ErrSeparator.Error(), "2: " + ingest.ErrSeparator.Error(), "3: " + ingest.ErrSeparator.Error(), `4: "a;b" = "1"` + text,
				`5: "c" = "d;e"` + text, "6: " + ingest.ErrReturn.Error(), "7: " + ingest.ErrCharset.Error()}},
		"csv in UTF-16": {client.CSV, utf16le(mark + "key\tvalue\r\nü\tanna b\r\n"), []string{`2: "ü" = "anna b"` + text}},
		"ndjson from Windows": {client.NDJSON, mark + `{"key":"a","value":"1"}` + "\r\n" + mark + `{"key":"` + mark + `b","value":"2"}` + "\r\n\x1a",
			[]string{`1: "a" = "1"` + text, `2: "\ufeffb" = "2"` + text}},
		"csv errors": {client.CSV, "a\na,b,c\n\"a\",\"b\",\"c\"\na\"b,c\n\"a\"b,c\n\"a\"\nok,1\n\"a\nb",
			[]string{"1: " + short, "2: " + wide, "3: " + wide, `4: "a\"b" = "c"` + text, "5: " + ingest.ErrAfterQuote.Error(),
				"6: " + short, `7: "ok" = "1"` + text, "8: " + ingest.ErrOpenQuote.Error(), "9: " + short}},
		"csv too long": {client.CSV, "a," + long + "\nb,2\n\"c\",\"x\n" + strings.Repeat(long+"\"\"\n", 3) + "\"\nd,4\n",
			[]string{"1: " + ingest.ErrLongLine.Error(), `2: "b" = "2"` + text, "3: " + ingest.ErrOpenQuote.Error(), "4: " + ingest.ErrLongLine.Error(),
				"5: " + ingest.ErrLongLine.Error(), "6: " + ingest.ErrLongLine.Error(), "7: " + ingest.ErrOpenQuote.Error(), `8: "d" = "4"` + text}},
		"csv of many lines too long": {client.CSV, "\"a\",\"" + strings.Repeat("x,y\n", 40) + "\"\nb,2\n",
			append(append([]string{"1: " + ingest.ErrOpenQuote.Error()}, numbered(2, 40, `"x" = "y"`+text)...),
				"41: "+ingest.ErrOpenQuote.Error(), `42: "b" = "2"`+text)},
		"csv with a stray quote": {client.CSV, "a1,1\n\"oops,2\nb1,3\nc1,4\n",
			[]string{`1: "a1" = "1"` + text, "2: " + ingest.ErrOpenQuote.Error(), `3: "b1" = "3"` + text, `4: "c1" = "4"` + text}},
		"csv with two stray quotes": {client.CSV, "\"a,1\nb,2\nc,\"3\"\nd,\"\n4\",\"\ne,5\nf,\"6",
			[]string{"1: " + ingest.ErrAfterQuote.Error(), `2: "b" = "2"` + text, `3: "c" = "3"` + text,
				"4: " + ingest.ErrAfterQuote.Error(), "5: " + ingest.ErrAfterQuote.Error(), `6: "e" = "5"` + text, "7: " + ingest.ErrOpenQuote.Error()}},
		"ndjson": {client.NDJSON, `{"key":"a","value":"1"}
 { "value" : "\"\\\/\b\f\n\r\t\u00e9\ud83d\ude00" , "key" : "b" , "content_type": "x/y", "ttl":null } ` + `
{"key_b64":"/w==","value_b64":""}

{"key":"c","value":"3","expires":"2033-05-18T03:33:20.5Z"}
{"key":"d","value":"4","ttl":"1s"}`,
			[]string{`1: "a" = "1"` + text, `2: "b" = "\"\\/\b\f\n\r\té😀" x/y`, `3: "\xff" = ""` + binary,
				`5: "c" = "3"` + text + " until 2000000000500", `6: "d" = "4"` + text + " until 1000001000"}},
		"ndjson seconds": {client.NDJSON, strings.Join([]string{
			`{"key":"a","ttl": 60 ,"value":"1"}`, `{"key":"a","value":"1","ttl":1.5}`, `{"key":"a","value":"1","ttl":-1}`,
			`{"key":"a","value":"1","ttl":60s}`, `{"key":"a","value":"1","ttl":{}}`}, "\n"),
			[]string{`1: "a" = "1"` + text + " until 1000060000", `2: "a" = "1"` + text + " until 1000001500",
				`3: ttl "-1": want a duration above zero`, "4: " + errNotObject.Error(),
				`5: ttl: want a number of seconds, or a string such as "12h"`}},
		"ndjson expiries": {client.NDJSON, strings.Join([]string{
			`{"key":"a","value":"1","expires":"9999-12-31T23:59:59.999Z"}`, `{"key":"a","value":"1","expires":"9999-12-31T23:59:59-05:00"}`,
			`{"key":"a","value":"1","expires":"1970-01-01T00:00:00Z"}`, `{"key":"a","value":"1","expires":"0001-01-01T00:00:00Z"}`,
			`{"key":"a","value":"1","expires":"10000-01-01T00:00:00Z"}`, `{"key":"a","value":"1","ttl":"2562048h"}`}, "\n"),
			[]string{`1: "a" = "1"` + text + " until 253402300799999", `2: expires "9999-12-31T23:59:59-05:00": ` + outside,
				`3: expires "1970-01-01T00:00:00Z": ` + outside, `4: expires "0001-01-01T00:00:00Z": ` + outside,
				`5: expires "10000-01-01T00:00:00Z": want an RFC 3339 timestamp`,
				`6: ttl "2562048h": want a duration of at most 292 years`}},
		"ndjson errors": {client.NDJSON, strings.Join([]string{
			`[]`, `{`, `{}`, `{"key":"a"}`, `{"key":"a","key_b64":"YQ==","value":"1"}`, `{"key":1,"value":"1"}`,
			`{"key":"a","value":"1","extra":"2"}`, `{"key":"a","key":"b","value":"1"}`, `{"key":"a","value":"1"}x`,
			`{"key":"a","value":"1",}`, `{"key":"a" "value":"1"}`, `{"key":"\ud800","value":"1"}`, `{"key":"\x","value":"1"}`,
			`{"key":"` + "\xff" + `","value":"1"}`, `{"key_b64":"Y","value":"1"}`, `{"key":"a","value":"1","expires":"soon"}`,
			`{"key":"a","value":"1","ttl":"0s"}`, `{"key":"","value":"1"}`, `{"key":"a","value":"1","content_type":"\n"}`,
			`{"key":"a","value":"` + "\t" + `"}`, `{"key":"a`, `{"key":"ok","value":"1"}`}, "\n"),
			[]string{"1: " + errNotObject.Error(), "2: " + errNotObject.Error(), "3: neither key nor key_b64 is given",
				"4: neither value nor value_b64 is given", "5: key and key_b64 are both given", "6: key: " + errNotString.Error(),
				`7: unknown field "extra"; a record is {"key":"...","value":"..."}; use thunderdb import, with --key-column FIELD for a list of other objects, or --format object for one object of keys`, `8: duplicate field "key"`, "9: " + errNotObject.Error(),
				"10: JSON allows no comma before a closing brace", "11: " + errNotObject.Error(), "12: key: the JSON has an unpaired UTF-16 surrogate",
				"13: key: " + errBadEscape.Error(), "14: " + jsonvalue.ErrNotUTF8.Error(), "15: key_b64: illegal base64 data at input byte 0",
				`16: expires "soon": want an RFC 3339 timestamp`,
				`17: ttl "0s": want a duration above zero`, "18: the key is empty",
				`19: the content type "\n" has a control character`, "20: value: " + errNotString.Error(),
				"21: key: " + errNotString.Error(), `22: "ok" = "1"` + text}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(20, 50)
			for how, in := range map[string]io.Reader{
				"whole": strings.NewReader(test.in), "halves": iotest.HalfReader(strings.NewReader(test.in)),
				"bytes": iotest.OneByteReader(strings.NewReader(test.in)),
			} {
				if how == "bytes" && len(test.in) > 10_000 {
					continue
				}
				got := parseWith(t, s, Options{Format: test.format, Layout: layoutOf(test.in)}, in)
				for i := range max(len(got), len(test.want)) {
					g, w := "nothing", "nothing"
					if i < len(got) {
						g = got[i]
					}
					if i < len(test.want) {
						w = test.want[i]
					}
					if g != w {
						t.Errorf("%s: result %d is\n%s, want\n%s", how, i, g, w)
					}
				}
			}
		})
	}
}

// layoutOf says that a table has no header, unless it names the column of the values. Keys may repeat.
func layoutOf(table string) client.CSVLayout {
	text := strings.ToLower(strings.ReplaceAll(table, "\x00", ""))
	return client.CSVLayout{NoHeader: !regexp.MustCompile(`\bvalue\b`).MatchString(text), LastWins: true}
}

// utf16le returns text as Windows saves it as Unicode.
func utf16le(text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = binary.LittleEndian.AppendUint16(out, unit)
	}
	return string(out)
}

// numbered returns want for the lines from first to last.
func numbered(first, last int, want string) []string {
	var all []string
	for i := first; i <= last; i++ {
		all = append(all, fmt.Sprintf("%d: %s", i, want))
	}
	return all
}

// An input that breaks off is not taken for one that ends, and half a line not
// for a record.
func TestParserReadError(t *testing.T) {
	t.Parallel()
	s := newService(1024, 1<<20)
	for format, in := range map[client.Format]string{
		client.Text: "a 1\nb 2", client.CSV: "a,1\nb,2", client.NDJSON: `{"key":"a","value":"1"}` + "\n" + `{"key":"b","value":"2"}`,
	} {
		got := parseWith(t, s, Options{Format: format, Layout: layoutOf(in)}, io.MultiReader(strings.NewReader(in), iotest.ErrReader(io.ErrUnexpectedEOF)))
		if len(got) != 2 || !strings.HasPrefix(got[0], `1: "a"`) || got[1] != "unexpected EOF" {
			t.Errorf("%s: %q", format, got)
		}
	}
}

func TestKeysOfATableTakeReservedMemory(t *testing.T) {
	t.Parallel()
	const rows = 20_000
	var table strings.Builder
	for i := range rows {
		fmt.Fprintf(&table, "%d,a\n", i)
	}
	for lastWins, isReserved := range map[bool]bool{false: true, true: false} {
		reserved := 0
		opts := Options{Format: client.CSV, Layout: client.CSVLayout{LastWins: lastWins}, TryReserve: func(n int) bool {
			reserved += n
			return true
		}}
		got := parseWith(t, newService(20, 50), opts, strings.NewReader(table.String()))
		if len(got) != rows || (reserved >= 16*rows) != isReserved {
			t.Errorf("LastWins %t: got %d records and %d reserved bytes", lastWins, len(got), reserved)
		}
	}
}

// repeat is an endless reader of text.
type repeat string

func (r repeat) Read(p []byte) (int, error) {
	n := 0
	for n+len(r) <= len(p) {
		n += copy(p[n:], r)
	}
	if n == 0 {
		n = copy(p, r)
	}
	return n, nil
}

// utf16Marked reports whether an input is read as UTF-16.
func utf16Marked(in []byte) bool {
	return bytes.HasPrefix(in, []byte("\xff\xfe")) || bytes.HasPrefix(in, []byte("\xfe\xff"))
}

// FuzzText holds the text parser to what it is by definition.
func FuzzText(f *testing.F) {
	f.Add([]byte("a 1\nb  2\r\n\nbad\n \nlast "))
	s := newService(8, 16)
	spaceBeforeTab := regexp.MustCompile(`(?m)^[^\t\n]* .*\t`)
	tabFirst := regexp.MustCompile(`(?m)^[^ \n]*\t`)
	f.Fuzz(func(t *testing.T, in []byte) {
		mayBeTable := spaceBeforeTab.Match(in) && tabFirst.Match(in) // Its lines are not independent.
		if utf16Marked(in) || mayBeTable {
			return
		}
		got := parseAll(t, s, client.Text, iotest.HalfReader(bytes.NewReader(in)))
		var want []string
		for i, line := range strings.Split(strings.TrimSuffix(string(in), "\n"), "\n") {
			// Whatever it contains, a line above the limit is rejected unless its end has already been read.
			tooLong := fmt.Sprintf("%d: %v", i+1, ingest.ErrLongLine)
			if len(line) > s.Key+s.Value+len(" \r\n") && slices.Contains(got, tooLong) {
				want = append(want, tooLong)
				continue
			}
			line = strings.TrimRight(strings.TrimLeft(line, charset.Mark), "\r")
			key, value, found := strings.Cut(strings.Replace(line, "\t", " ", 1), " ")
			switch {
			case strings.Trim(line, " \t\r\x1a") == "":
			case found && key != "" && len(key) <= 8 && len(value) <= 16 && utf8.ValidString(line) && !strings.ContainsAny(line, "\r\x00"):
				value = line[len(key)+1:]
				want = append(want, fmt.Sprintf("%d: %q = %q", i+1, key, value))
			default:
				want = append(want, fmt.Sprintf("%d: ", i+1))
			}
		}
		if len(got) != len(want) {
			t.Fatalf("%q: got %q, want %q", in, got, want)
		}
		for i := range want {
			if !strings.HasPrefix(got[i], want[i]) {
				t.Errorf("%q: got %q, want %q", in, got[i], want[i])
			}
		}
	})
}

// FuzzCSV compares with encoding/csv, which is as strict, but for the ends of
// lines within quotes, quotes in unquoted fields, and what is blank.
func FuzzCSV(f *testing.F) {
	f.Add([]byte("a,1\n\"b\"\"\",\"2\n3\"\nc\nd,\"\"\n"))
	f.Add([]byte("\"a,1\nb,\"2\"x\n,\n\"\",\"\n\""))
	s := newService(1024, 1<<20)
	f.Fuzz(func(t *testing.T, in []byte) {
		got := parseWith(t, s, Options{Format: client.CSV, Layout: layoutOf(string(in))}, iotest.HalfReader(bytes.NewReader(in)))
		if len(got) > 0 && strings.HasPrefix(got[len(got)-1], doubtPrefix) {
			return // The import has failed, and says why.
		}
		last := 0
		for _, result := range got {
			number, _, _ := strings.Cut(result, ":")
			if line, err := strconv.Atoi(number); err != nil || line <= last {
				t.Errorf("%q: %q after line %d", in, result, last)
			} else {
				last = line
			}
		}
		if text := strings.ToLower(string(in)); !utf8.Valid(in) || strings.ContainsAny(text, "\r\t ;|\x00\x1a"+charset.Mark) ||
			strings.Contains(text, "key") || strings.Contains(text, "sep=") {
			return
		}
		r := csv.NewReader(bytes.NewReader(in))
		r.FieldsPerRecord = -1
		for i := 0; ; i++ {
			record, err := r.Read()
			emptyRow := strings.Join(record, "") == ""
			if err == nil && emptyRow {
				i--
				continue
			}
			if errors.Is(err, csv.ErrBareQuote) {
				return // FuzzTable in package ingest covers literal quotes.
			}
			if err != nil {
				if errors.Is(err, io.EOF) != (i == len(got)) {
					t.Errorf("%q: got %q at the end, want %v", in, got[i:], err)
				}
				return // where the two go on after an error may differ
			}
			line, _ := r.FieldPos(0)
			want := fmt.Sprintf("%d: ", line)
			if len(record) == 2 && record[0] != "" && len(record[0]) <= 1024 {
				want += fmt.Sprintf("%q = %q", record[0], record[1])
			}
			if i >= len(got) || !strings.HasPrefix(got[i], want) {
				t.Fatalf("%q: record %d of %q, want %q", in, i, got, want)
			}
		}
	})
}

// FuzzNDJSON compares with encoding/json: what is taken means the same there,
// and what is refused is not a record there, or one that it would change.
func FuzzNDJSON(f *testing.F) {
	f.Add([]byte(`{"key":"a","value":"\u00e9\ud83d\ude00\n"}`))
	f.Add([]byte(` {"key_b64":"/w==" , "value_b64":"", "content_type":"a/b", "expires":"2033-05-18T03:33:20Z"} `))
	f.Add([]byte(`{"key":null,"key_b64":"YQ==","value":"","ttl":"5s"}`))
	f.Add([]byte(`{"key":"\ud800","value":"\q"}`))
	f.Add([]byte(`{"key":"a","value":{"b": [1]}}`))
	s := newService(1024, 1<<20)
	f.Fuzz(func(t *testing.T, in []byte) {
		if bytes.ContainsAny(in, "\r\n\x1a") || utf16Marked(in) {
			return
		}
		got := parseAll(t, s, client.NDJSON, bytes.NewReader(in))
		in = bytes.TrimLeft(in, charset.Mark)
		if len(got) == 0 {
			if len(bytes.Trim(in, " \t")) > 0 {
				t.Errorf("%q is not read", in)
			}
			return
		}
		taken := strings.HasPrefix(got[0], `1: "`)
		var doc struct {
			client.Record
			Value   json.RawMessage `json:"value"`
			Expires *importedTime   `json:"expires"`
		}
		strict := json.NewDecoder(bytes.NewReader(in))
		strict.DisallowUnknownFields()
		err := strict.Decode(&doc)
		want := doc.Record
		want.Expires = (*time.Time)(doc.Expires)
		if doc.Value != nil && json.Unmarshal(doc.Value, &want.Value) != nil {
			want.Value = new(string(doc.Value)) // not a string
		}
		if taken && err != nil {
			t.Fatalf("%q is taken as %q; encoding/json says %v", in, got[0], err)
		}
		if key := want.RawKey(); taken && !strings.HasPrefix(got[0], fmt.Sprintf("1: %q = %q", key, want.RawValue())) {
			t.Errorf("%q: got %q, want %q = %q", in, got[0], key, want.RawValue())
		}
		if taken && want.Expires != nil && !strings.HasSuffix(got[0], fmt.Sprint(" until ", want.Expires.UnixMilli())) {
			t.Errorf("%q: got %q, want it to expire at %v", in, got[0], want.Expires)
		}
		if !taken && err == nil && utf8.Valid(in) && plainRecord(in, &want) {
			t.Errorf("%q: %s", in, got[0])
		}
	})
}

// importedTime is a time in any form that an import accepts, of which encoding/json knows only RFC 3339.
type importedTime time.Time

func (t *importedTime) UnmarshalText(text []byte) error {
	at, err := validate.Timestamp(string(text))
	*t = importedTime(at)
	return err
}

// plainRecord reports whether rec has nothing that a bulk load may refuse.
func plainRecord(in []byte, rec *client.Record) bool {
	return rec.Key != nil && rec.KeyB64 == nil && rec.Value != nil && rec.ValueB64 == nil && *rec.Key != "" &&
		len(in) < 500 && rec.Expires == nil && rec.TTL == "" && rec.ContentType == "" &&
		!bytes.Contains(in, []byte(`\u`)) && bytes.Count(in, []byte(`"`)) == 8 && json.Valid(in) &&
		bytes.Contains(in, []byte(`"key"`)) && bytes.Contains(in, []byte(`"value"`))
}

// BenchmarkParse is how fast records are read, of a UUID as key and one as
// value each.
func BenchmarkParse(b *testing.B) {
	const id = "6ba7b810-9dad-11d1-80b4-00c04fd430c8"
	s := newService(1024, 1<<20)
	for _, bench := range []struct {
		name   string
		format client.Format
		line   string
	}{
		{"text", client.Text, id + " " + id + "\n"},
		{"csv", client.CSV, id + "," + id + "\n"},
		{"csv-quoted", client.CSV, `"` + id + `","` + id + "\"\n"},
		{"ndjson", client.NDJSON, `{"key":"` + id + `","value":"` + id + "\"}\n"},
	} {
		b.Run(bench.name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(bench.line)))
			p, err := NewParser(s, repeat(strings.Repeat(bench.line, 20)), Options{Format: bench.format})
			if err != nil {
				b.Fatal(err)
			}
			var rec node.Record
			for b.Loop() {
				if err := p.Next(&rec); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "records/s")
		})
	}
}

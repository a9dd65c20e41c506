package ingest

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// readTable returns a table's records and errors, and its warnings.
func readTable(in string, layout Layout) (rows, warnings string) {
	table := NewTable(NewLines(iotest.OneByteReader(strings.NewReader(in)), nil, 1000), layout, func(w string) { warnings += w })
	for {
		switch row, err := table.Next(); {
		case err == nil:
			rows += fmt.Sprintf("[%d %s=%s]", row.Line, row.Key, row.Value)
		case IsBadLine(err):
			rows += fmt.Sprintf("[%d bad]", row.Line)
		case errors.Is(err, io.EOF):
			return rows, warnings
		default:
			return rows + err.Error(), warnings
		}
	}
}

func TestTableLayout(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		in            string
		layout        Layout
		rows, warning string
	}{
		{"Report,\nkey,value\na,1", Layout{}, "[3 a=1]", "skipped line 1"},
		{"Sales, March\nKey;Value\na;1,5", Layout{}, "[3 a=1,5]", "skipped line 1"},
		{"Report\nDate,today\n,\nkey,value\na,1", Layout{}, "[5 a=1]", "skipped line 2"},
		{"a,1\nkey,value", Layout{}, "[1 a=1][2 key=value]", "--header-line 2"},
		{"a,\"\nkey,value\n\"", Layout{}, "[1 a=\nkey,value\n]", ""},
		{"a,\nb,2", Layout{}, "[1 a=][2 b=2]", "may be a title"},
		{"key, value\na, 1", Layout{}, "[2 a= 1]", "space after a delimiter"},
		{"id,name\n1,a", Layout{}, "[1 id=name][2 1=a]", "with --header to skip"},
		{"Stadt,Zahl\na,1\nb,2", Layout{}, "[1 Stadt=Zahl][2 a=1][3 b=2]", "looks like a header"},
		{"a\t1,5\nb\t2,5\"", Layout{}, `[1 a=1,5][2 b=2,5"]`, ""},
		{"a,1\t2", Layout{}, "[1 a=1\t2]", ""},
		{"a;1,5\nb;2", Layout{}, "[1 a=1,5][2 b=2]", ""},
		{"a;1,5", Layout{}, "[1 bad]", ""},
		{"a;1,5", Layout{Delimiter: ';'}, "[1 a=1,5]", ""},
		{",key,value,\n0,a,1,\n,,,\n1,b,2,5,", Layout{}, "[2 a=1][4 bad]", ""},
		{"key,value,ttl\na,1,5s", Layout{}, "[2 a=1]", "only the key and value"},
		{"a,1\n\ufeffsep=;\nvalue;key\n2;b", Layout{}, "[1 a=1][4 b=2]", ""},
		{"key,value", Layout{NoHeader: true}, "[1 key=value]", ""},
		{"Report,\nid,name\n1,a", Layout{Header: true}, "[3 1=a]", "skipped line 1"},
		{"x,y\nid;name\n1;a", Layout{HeaderLine: 2}, "[3 1=a]", ""},
		{"x,y\nID,name,mail\n1,a,m", Layout{KeyColumn: "mail", ValueColumn: "id"}, "[3 m=1]", "skipped line 1"},
		{"1,a,m", Layout{KeyColumn: "2", ValueColumn: "3"}, "[1 a=m]", ""},
		{"1,a", Layout{KeyColumn: "2"}, "[1 a=1]", ""},
		{"1,a,m", Layout{}, "[1 bad]", "--key-column"},
		{"1,a", Layout{KeyColumn: "3"}, `no column "3" among the 2 columns`, ""},
		{"a,a\n1,2", Layout{KeyColumn: "a"}, `header on line 1 ("a,a"): several columns are named "a"; select one by number`, ""},
		{"a,1", Layout{HeaderLine: 5}, "header line 5 is empty or past the end of the input", ""},
	} {
		rows, warnings := readTable(test.in, test.layout)
		if rows != test.rows || !strings.Contains(warnings, test.warning) || test.warning == "" && warnings != "" {
			t.Errorf("%q %+v:\ngot  %q, warning %q\nwant %q, warning %q", test.in, test.layout, rows, warnings, test.rows, test.warning)
		}
	}
}

func TestMemoryDoesNotGrowWithInput(t *testing.T) {
	t.Parallel()
	lines := NewLines(strings.NewReader(strings.Repeat("x", 4<<20)), nil, 1100)
	if _, err := lines.Line(); !IsBadLine(err) || len(lines.buf) > 2*BufferSize {
		t.Errorf("a long line: %v, with a buffer of %d bytes", err, len(lines.buf))
	}
	table := NewTable(NewLines(strings.NewReader(`a,"`+strings.Repeat("xy\n", 1<<20)), nil, 2100), Layout{}, func(string) {})
	for line := range int64(2) {
		if row, err := table.Next(); !IsBadLine(err) || row.Line != line+1 {
			t.Errorf("line %d: %v", row.Line, err)
		}
	}
	if n := cap(table.text) + len(table.lines.buf); n > 2*BufferSize {
		t.Errorf("an unclosed quote took %d bytes", n)
	}
}

package ingest

import (
	"bytes"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
)

// MaxRecordBytes exceeds the largest key and value that a node can be configured to accept.
const MaxRecordBytes = 65 << 20

// Selection reads text, the rows of a table or arbitrary JSON objects as NDJSON records. It holds one in memory at a time.
// Blank lines keep each record on the line that has the number of its row or object.
type Selection struct {
	// Reject is called by Read for each row or object that gives no record. It must be set before the first Read.
	Reject func(position int64, err error)
	// ReportHeader is called by Read as for a [Table].
	ReportHeader func(header string)

	lines   *Lines
	next    func(*Row) error // returns errors like Table.Next
	record  Row
	out     bytes.Buffer
	written int64 // the number of lines written
	err     error
}

// NewSelection returns a Selection of the records that next reads from lines. next returns errors like [Table.Next],
// and sets the key and the value to the contents of JSON strings.
func NewSelection(lines *Lines, next func(*Row) error) *Selection {
	return &Selection{ReportHeader: func(string) {}, lines: lines, next: next}
}

// set makes a row of text or of a table the record, and returns err.
func (r *Row) set(row Row, err error) error {
	r.Line = row.Line
	r.IsJSON = row.IsJSON
	if err == nil {
		r.Key = rawjson.AppendEscaped(r.Key, row.Key)
		r.Value = rawjson.AppendEscaped(r.Value, row.Value)
	}
	return err
}

// Read implements io.Reader.
func (s *Selection) Read(p []byte) (int, error) {
	for s.err == nil && shouldFill(&s.out, len(p), s.lines) {
		s.err = s.convert()
	}
	return drain(&s.out, p, s.err)
}

// shouldFill reports whether a Read of size bytes should add another line to out. It waits for input only if out is empty.
func shouldFill(out *bytes.Buffer, size int, lines *Lines) bool {
	return out.Len() == 0 || (out.Len() < size && lines.Ready())
}

// drain reads from out, and returns err together with the last bytes.
func drain(out *bytes.Buffer, p []byte, err error) (int, error) {
	n := copy(p, out.Next(len(p)))
	if out.Len() > 0 {
		return n, nil
	}
	return n, err
}

func (s *Selection) convert() error {
	r := &s.record
	*r = Row{Key: Reuse(r.Key), Value: Reuse(r.Value)}
	err := s.next(r)
	if err != nil && !IsBadLine(err) {
		return err
	}
	for range r.Line - s.written - 1 {
		s.out.WriteByte('\n')
	}
	s.written = r.Line
	if err != nil {
		s.Reject(r.Line, err)
	} else {
		s.write(r)
	}
	return s.out.WriteByte('\n')
}

func (s *Selection) write(r *Row) {
	s.out.WriteString(`{"key":"`)
	s.out.Write(r.Key)
	s.out.WriteString(`","value":"`)
	s.out.Write(r.Value)
	if r.IsJSON {
		s.out.WriteString(`","content_type":"application/json`)
	}
	s.out.WriteString(`"}`)
}

// SelectRows returns a Selection of a table. If key is not nil, it replaces the layout's key column, and the value is
// the whole row unless the layout has a value column.
func SelectRows(input io.Reader, layout Layout, dialect Dialect, key *Template) *Selection {
	table := NewTable(NewLines(input, nil, 2*MaxRecordBytes), layout, nil)
	table.dialect = dialect
	table.template = key
	s := NewSelection(table.lines, func(r *Row) error { return r.set(table.Next()) })
	table.ReportHeader = func(header string) { s.ReportHeader(header) }
	return s
}

// SelectText returns a Selection of text, which it reads verbatim.
func SelectText(input io.Reader) *Selection {
	text := NewText(NewLines(input, nil, MaxRecordBytes), true)
	return NewSelection(text.lines, func(r *Row) error { return r.set(text.Next()) })
}

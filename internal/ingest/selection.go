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

	lines   *Lines
	next    func(*Record) error // returns errors like Table.Next
	record  Record
	out     bytes.Buffer
	written int64 // the number of lines written
	err     error
}

// Record is what a Selection writes. The key and the value are the contents of JSON strings.
type Record struct {
	Line       int64
	Key, Value []byte
	IsJSON     bool // the value is a JSON document
}

// NewSelection returns a Selection of the records that next reads from lines. next returns errors like [Table.Next].
func NewSelection(lines *Lines, next func(*Record) error) *Selection {
	return &Selection{lines: lines, next: next}
}

// set makes a row of text or of a table the record, and returns err.
func (r *Record) set(row Row, err error) error {
	r.Line = row.Line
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
	*r = Record{Key: Reuse(r.Key), Value: Reuse(r.Value)}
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

func (s *Selection) write(r *Record) {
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
	return NewSelection(table.lines, func(r *Record) error {
		err := r.set(table.Next())
		r.IsJSON = table.columns.value == wholeRow
		return err
	})
}

// SelectText returns a Selection of text, which it reads verbatim.
func SelectText(input io.Reader) *Selection {
	text := NewText(NewLines(input, nil, MaxRecordBytes), true)
	return NewSelection(text.lines, func(r *Record) error { return r.set(text.Next()) })
}

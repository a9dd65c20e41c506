package ingest

import (
	"bytes"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
)

// MaxRecordBytes exceeds the largest key and value that a node can be configured to accept.
const MaxRecordBytes = 65 << 20

// Selection reads the rows of a table, or arbitrary JSON objects, as NDJSON records. It holds one in memory at a time.
// Blank lines keep each record on the line that has the number of its row or object.
type Selection struct {
	// Reject is called by Read for each row or object that gives no record, and Warn for each doubt about the input.
	// Both must be set before the first Read.
	Reject func(position int64, err error)
	Warn   func(message string)

	lines   *Lines
	table   *Table              // nil for JSON
	next    func(*Record) error // returns errors like Table.Next
	record  Record
	repeats *repeats // nil unless they are counted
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

// CountRepeats makes the Selection warn at the end if records replace each other. It must be called before the first Read.
func (s *Selection) CountRepeats() { s.repeats = newRepeats(repeatSlots) }

// Read implements io.Reader.
func (s *Selection) Read(p []byte) (int, error) {
	for s.err == nil && (s.out.Len() == 0 || s.out.Len() < len(p) && s.lines.Ready()) {
		s.err = s.convert()
		if s.err != nil && s.repeats != nil && s.repeats.count > 0 {
			s.warnOfRepeats()
		}
	}
	if s.out.Len() == 0 {
		return 0, s.err
	}
	return s.out.Read(p)
}

func (s *Selection) warnOfRepeats() {
	advice := "build a unique key with --key-template"
	if s.table != nil && !s.table.hasHeader() {
		advice = "select a column of unique keys with --key-column"
	}
	s.Warn(s.repeats.warning() + "; to keep all, " + advice)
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
	s.out.WriteString(`{"key":`)
	start := s.out.Len()
	s.out.WriteByte('"')
	s.out.Write(r.Key)
	s.out.WriteByte('"')
	if s.repeats != nil && len(r.Key) > 0 { // The node rejects an empty key.
		s.repeats.add(rawjson.Unquote(s.out.Bytes()[start:]))
	}
	s.out.WriteString(`,"value":"`)
	s.out.Write(r.Value)
	if r.IsJSON {
		s.out.WriteString(`","content_type":"application/json`)
	}
	s.out.WriteString(`"}`)
}

// SelectRows returns a Selection of a table. If key is not nil, it replaces the layout's key column, and the value is
// the whole row unless the layout has a value column.
func SelectRows(input io.Reader, layout Layout, dialect Dialect, key *Template) *Selection {
	s := &Selection{lines: NewLines(input, nil, 2*MaxRecordBytes)}
	s.table = NewTable(s.lines, layout, func(message string) { s.Warn(message) })
	s.table.dialect = dialect
	s.table.template = key
	s.next = s.table.nextRecord
	return s
}

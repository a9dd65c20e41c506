package ingest

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// Table reads keys and values from CSV and TSV. It detects what its Layout leaves open from the first rows. If the
// input can be read in two ways, or a field would be dropped, it stops with a doubt.
type Table struct {
	scanner
	layout   Layout
	dialect  Dialect
	template *Template    // nil if a column has the keys
	warn     func(string) // is needed only with a template

	isDetected bool
	isAssumed  bool // the delimiter is a comma, and neither the user nor a header has said so
	header     header
	columns    columns
	records    int64  // the number of records that were read
	object     []byte // the current row as JSON, if that is the value
}

// NewTable returns a Table that reads lines.
func NewTable(lines *Lines, layout Layout) *Table {
	return &Table{scanner: scanner{lines: lines, kept: math.MaxInt}, layout: layout}
}

// ErrSeparator rejects a row of a Table that seems to have another delimiter than the rows around it.
var ErrSeparator = BadLine(errors.New("the row may have another delimiter than the comma; " +
	"name the right one with --delimiter, or start the file with a header such as key,value"))

// errNoRecord is the result of a row that holds no data.
var errNoRecord = errors.New("the row is empty or a header")

// Row is one record of a Table or Text.
type Row struct {
	Line       int64 // where the record starts, from 1
	Key, Value []byte
}

// Next returns the next record, whose bytes are valid until the following call. The error is io.EOF at the end of the
// input. If [IsBadLine] holds for it, Row.Line is set and reading can continue. A doubt about the first rows comes
// before the first record.
func (t *Table) Next() (Row, error) {
	if !t.isDetected {
		t.isDetected = true
		if err := t.detect(); err != nil {
			return Row{Line: 1}, err
		}
		if line, err := t.checkAhead(); err != nil {
			return Row{Line: line}, err
		}
	}
	err := errNoRecord
	for errors.Is(err, errNoRecord) {
		err = t.readRow()
	}
	if err != nil || t.template != nil {
		return Row{Line: t.row.line}, err
	}
	return Row{t.row.line, t.row.field(t.columns.key), t.row.field(t.columns.value)}, nil
}

// checkAhead returns the first doubt about the rows that have already arrived.
func (t *Table) checkAhead() (line int64, err error) {
	probe := *t
	probe.warn = func(string) {}
	err = t.lines.firstDoubt(probe.readRow)
	return probe.row.line, err
}

// readRow reads one row, and returns nil if it is a record.
func (t *Table) readRow() error {
	startsFile := t.lines.atMark()
	if startsFile {
		if err := t.readJoinedHeader(); err != nil {
			return err
		}
	}
	err := t.scan()
	switch {
	case errors.Is(err, ErrLongLine):
		return t.lines.skip()
	case errors.Is(err, ErrAfterQuote) && t.isAssumed && t.row.hasForeignQuote:
		return ErrSeparator
	case err != nil:
		return err
	case t.row.filled == 0:
		return errNoRecord
	}
	if err := t.checkForHeader(startsFile); err != nil {
		return err
	}
	if err := t.checkSpelling(); err != nil {
		return err
	}
	if err := t.checkColumns(); err != nil {
		return err
	}
	t.records++
	return checkText(t.row.text)
}

// checkSpelling returns an error if the current row suggests another delimiter or other rules for quotes and spaces.
func (t *Table) checkSpelling() error {
	r := &t.row
	// Most programs write TSV without quoting, so an opening quote may be data.
	maySwallowRows := t.delimiter == '\t' && r.isMultiline && (t.dialect.ShortRows || slices.Contains(r.text, '\t'))
	switch {
	case maySwallowRows && t.dialect.Quotes == QuotesUnknown:
		return Doubtf("a quote on line %d joins the lines up to %d, which may be separate rows; import with --literal-quotes "+
			"if they are, or with --literal-quotes=false if the field is quoted", r.line, t.lines.number)
	case t.isAssumed && (r.hasForeignQuote || !r.hasQuotes && bytes.ContainsAny(r.field(0), ";\t")):
		return ErrSeparator
	case t.trimSpaces:
		return nil
	case r.hasSpacedQuote:
		return Doubtf("line %d has spaces around a quoted field; import with --delimiter %s to ignore them, or with "+
			"--literal-quotes if the quotes are data", r.line, delimiterFlag(t.delimiter, true))
	case r.hasSpaced && t.header.hasSpaced && t.layout.Delimiter == 0:
		return t.spacesDoubt(r.line)
	}
	return nil
}

func (t *Table) spacesDoubt(line int64) error {
	return Doubtf("line %d has a space after a delimiter; import with --delimiter %s to ignore such spaces, or with "+
		"--delimiter %s if they are data", line, delimiterFlag(t.delimiter, true), delimiterFlag(t.delimiter, false))
}

// checkColumns rejects a row of the wrong width, and returns a doubt if a field would be dropped. Empty fields at the
// end of a row are no columns.
func (t *Table) checkColumns() error {
	r := &t.row
	c := &t.columns
	isShort := r.columns < c.needed && !t.dialect.ShortRows
	isWide := r.filled > c.needed && r.columns != c.written
	if isShort || isWide {
		advice := ""
		if isShort {
			advice = "; if the missing fields are empty, import with --short-rows"
		}
		if r.isMultiline || r.hasQuotes && t.delimiter == '\t' {
			advice += literalQuotesAdvice
		}
		return BadLine(fmt.Errorf("expected %d columns, found %d%s", c.needed, r.columns, advice))
	}
	if t.template != nil || t.layout.ValueColumn != "" {
		return nil
	}
	for column := range r.filled {
		if column != c.key && column != c.value && len(r.field(column)) > 0 && !t.isRowNumber(column) {
			return t.droppedDoubt(column)
		}
	}
	return nil
}

// isRowNumber reports whether a field of the current row only counts the records from 0 or 1, in a first column without a
// name. pandas and R write such a column.
func (t *Table) isRowNumber(column int) bool {
	if column > 0 || len(t.header.names) == 0 || t.header.names[0] != "" {
		return false
	}
	n, err := strconv.ParseInt(string(t.row.field(0)), 10, 64)
	return err == nil && (n == t.records || n == t.records+1)
}

// droppedDoubt describes a field of the current row that is neither the key nor the value.
func (t *Table) droppedDoubt(column int) error {
	name := fmt.Sprint(column + 1)
	if column < len(t.header.names) && t.header.names[column] != "" {
		name = fmt.Sprintf("%.64q", t.header.names[column])
	}
	wholeRows := ""
	if t.header.line > 0 {
		wholeRows = ", or with --key-template to store whole rows"
	}
	return Doubtf("line %d has data in column %s, which is neither the key nor the value; import with --value-column %d "+
		"to drop the other columns%s; only NDJSON can set TTLs and content types", t.row.line, name, t.columns.value+1, wholeRows)
}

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
// input can be read in two ways, or a field or a row would be lost, it stops with a doubt.
type Table struct {
	// ReportHeader is called with the line and the names of a first row that is skipped although it lacks the selected names.
	ReportHeader func(header string)

	scanner
	layout   Layout
	dialect  Dialect
	template *Template // nil if a column has the keys

	isStarted  bool
	isDetected bool
	isAssumed  bool // the delimiter is a comma, and neither the user nor a header has said so
	header     header
	columns    columns
	records    int64 // the number of records that were read
	repeats    *Repeats
	record     Row    // that of the current row
	key        []byte // the current row's key, if a template builds it
	object     []byte // the current row as JSON, if that is the value
}

// NewTable returns a Table that reads lines. It asks mayGrow, unless that is nil, before it takes more memory to find
// repeated keys.
func NewTable(lines *Lines, layout Layout, mayGrow func(bytes int) bool) *Table {
	return &Table{ReportHeader: func(string) {}, scanner: scanner{lines: lines, kept: math.MaxInt}, layout: layout, repeats: NewRepeats(mayGrow)}
}

// ErrSeparator rejects a row of a Table that seems to have another delimiter than the rows around it.
var ErrSeparator = BadLine(errors.New("the row may have another delimiter than the comma; " +
	"name the right one with --delimiter, or start the file with a header such as key,value"))

// WidthError rejects a row that has too few or too many columns. It names no flag, because one row may be a comment or truncated.
type WidthError struct{ Needed, Found int }

func (e WidthError) Error() string {
	return fmt.Sprintf("expected %d columns, found %d", e.Needed, e.Found)
}

var errSpacedQuote = BadLine(errors.New("a quoted field has spaces outside its quotes"))

// errNoRecord is the result of a row that holds no data.
var errNoRecord = errors.New("the row is empty or a header")

// Row is one record of a Table, Text or Selection.
type Row struct {
	Line       int64 // where the record starts, from 1
	Key, Value []byte
	IsJSON     bool // the value is a JSON document
}

// Next returns the next record, whose bytes are valid until the following call. The error is io.EOF at the end of the
// input. If [IsBadLine] holds for it, Row.Line is set and reading can continue. A doubt about the first rows comes
// before the first record.
func (t *Table) Next() (Row, error) {
	if !t.isStarted {
		t.isStarted = true
		if line, err := t.start(); err != nil {
			return Row{Line: line}, t.withFurtherDoubts(err)
		}
	}
	err := errNoRecord
	for errors.Is(err, errNoRecord) {
		err = t.readRow()
	}
	if err != nil {
		return Row{Line: t.row.line}, err
	}
	return t.record, nil
}

// start detects the layout, and returns the first doubt about the rows that have already arrived.
func (t *Table) start() (line int64, err error) {
	if !t.isDetected {
		if err := t.detect(); err != nil {
			return 1, err
		}
		t.isDetected = true
	}
	if err := t.detectPadding(); err != nil {
		return 1, err
	}
	probe := *t
	err = t.lines.firstDoubt(probe.readRow)
	return probe.row.line, err
}

// withFurtherDoubts adds the doubts that would follow the first choice of one, so that a message has all flags that are needed.
func (t *Table) withFurtherDoubts(err error) error {
	first, _ := errors.AsType[doubt](err)
	before := t.layout
	t.layout = before.with(first.choice())
	if t.layout == before {
		return err
	}
	t.isDetected = t.isDetected && t.layout.HeaderLine == before.HeaderLine
	t.trimSpaces = t.trimSpaces || t.layout.TrimSpaces
	t.repeats = NewRepeats(t.repeats.mayGrow)
	_, next := t.start()
	further, ok := errors.AsType[doubt](t.withFurtherDoubts(next))
	if !ok {
		return err
	}
	return Doubtf(first.format+". After the first of these choices, "+further.format, slices.Concat(first.args, further.args)...)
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
		return t.withQuoteAdvice(err)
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
	if err := checkText(t.row.text); err != nil {
		return err
	}
	if err := t.selectRecord(); err != nil {
		return BadLine(err)
	}
	return t.checkRepeat()
}

// withQuoteAdvice adds a flag to an error about the quotes of TSV. In other tables quoting is the rule, and the flag would
// keep the quotes of all valid fields.
func (t *Table) withQuoteAdvice(err error) error {
	isAboutQuotes := errors.Is(err, ErrAfterQuote) || errors.Is(err, ErrOpenQuote)
	if !isAboutQuotes || t.delimiter != '\t' || t.dialect.Quotes == QuotesEnclose {
		return err
	}
	return fmt.Errorf("%w; if no field of this file is quoted, import with --literal-quotes", err)
}

// selectRecord sets t.record from the current row.
func (t *Table) selectRecord() (err error) {
	t.record = Row{Line: t.row.line, Key: t.row.field(t.columns.key), IsJSON: t.columns.value == wholeRow}
	if t.template != nil {
		if t.record.Key, err = t.expandKey(); err != nil {
			return err
		}
	}
	if t.record.IsJSON {
		t.record.Value, err = t.encodeRow()
		return err
	}
	t.record.Value = t.row.field(t.columns.value)
	return nil
}

// checkRepeat returns a doubt if the current record has the key of an earlier one, and another value.
func (t *Table) checkRepeat() error {
	if t.layout.LastWins || !t.repeats.Replaces(t.record.Key, t.record.Value) {
		return nil
	}
	return Doubtf("line %d would replace an earlier record with the key %.100q; import with %v to keep only the last of each key, "+
		"or make the keys unique", t.row.line, t.record.Key, Layout{LastWins: true})
}

// checkSpelling returns an error if the current row suggests another delimiter or other rules for quotes.
func (t *Table) checkSpelling() error {
	r := &t.row
	// Most programs write TSV without quoting, so an opening quote may be data.
	maySwallowRows := t.delimiter == '\t' && r.isMultiline && (t.dialect.ShortRows || slices.Contains(r.text, '\t'))
	switch {
	case maySwallowRows && t.dialect.Quotes == QuotesUnknown:
		return Doubtf("a quote on line %d joins the lines up to %d, which may be separate rows; import with --literal-quotes "+
			"if they are, or with --literal-quotes=false if the field is quoted", r.line, t.lines.number)
	case t.isAssumed && r.suggestsOtherDelimiter():
		return ErrSeparator
	case r.hasSpacedQuote && !t.trimSpaces && t.records >= SampleRows: // One odd row does not put the others in doubt.
		return errSpacedQuote
	case r.hasSpacedQuote && !t.trimSpaces:
		return Doubtf("line %d has spaces around a quoted field; import with %v to ignore the spaces around all fields",
			r.line, Layout{Delimiter: t.delimiter, TrimSpaces: true})
	}
	return nil
}

// suggestsOtherDelimiter reports whether the row seems to have another delimiter than the one it was read with.
func (r *row) suggestsOtherDelimiter() bool {
	if r.hasForeignQuote {
		return true
	}
	return !r.hasQuotes && bytes.ContainsAny(r.field(0), ";\t")
}

// checkColumns rejects a row of the wrong width, and returns a doubt if a field would be dropped. Empty fields at the
// end of a row are no columns, and further fields do not matter if the key and the value are selected.
func (t *Table) checkColumns() error {
	r := &t.row
	c := &t.columns
	isShort := r.columns < c.needed && (!t.dialect.ShortRows || r.isRemark())
	isSelected := t.layout.selectsPair() || (t.template != nil && t.layout.ValueColumn != "")
	isWide := r.filled > c.needed && r.columns != c.written && !isSelected
	if isShort || isWide {
		return BadLine(WidthError{Needed: c.needed, Found: r.columns})
	}
	if c.value == wholeRow || t.layout.ValueColumn != "" {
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
	return Doubtf("line %d has data in column %s, which is neither the key nor the value; import with --value-column %d "+
		"to drop the other columns, or select the key with --key-template to store whole rows; only NDJSON can set TTLs and content types",
		t.row.line, name, t.columns.value+1)
}

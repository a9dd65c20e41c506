package ingest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
)

// Table reads keys and values from CSV (RFC 4180) and TSV. A quoted field may span lines, and
// its bytes are preserved. A quote inside an unquoted field is literal. Unlike encoding/csv, Table recovers
// from a stray quote: if a field is not closed within the record size limit, only its first line is rejected.
type Table struct {
	lines   *Lines
	layout  Layout
	dialect Dialect
	warn    func(message string)
	shape   // detected by the first call of Next
	templateColumns
	skippedHeader int64 // the first skipped line that has the names of the header, or 0
	match         headerMatch
	broken        brokenQuote

	warned          [rowWarnings]bool
	possibleHeaders []int64 // the lines that warnings have named

	// The row being read.
	line       int64  // where it starts
	columns    int    // completed fields
	filled     int    // fields up to the last that is not empty
	quoted     bool   // inside a quoted field
	text       []byte // the fields without their quotes
	start      int    // offset in text of the current field
	key, value []byte
}

// brokenQuote is the last quoted field that spanned lines and turned out to be invalid.
type brokenQuote struct {
	line int64 // where the error was found
	err  error
}

// NewTable returns a Table that reads lines. It calls warn a few times at most, about rows or
// columns that it skips or that may not be data.
func NewTable(lines *Lines, layout Layout, warn func(message string)) *Table {
	return &Table{lines: lines, layout: layout, warn: warn}
}

// Errors that reject one row of a Table.
var (
	ErrSeparator  = BadLine(errors.New("the key contains a semicolon or tab; if that is the delimiter, add a header such as key;value or import with --delimiter, otherwise quote the key"))
	ErrAfterQuote = BadLine(errors.New("unexpected text after a closing quote" + literalQuotesAdvice))
	ErrOpenQuote  = BadLine(errors.New("missing closing quote" + literalQuotesAdvice))
)

const literalQuotesAdvice = "; if quotes are ordinary characters in this file, import with --literal-quotes"

// errSkipRow is the result of a row that holds no data.
var errSkipRow = errors.New("the row is empty or a header")

// Row is one record of a Table.
type Row struct {
	Line       int64 // where the record starts, from 1
	Key, Value []byte
}

// Next returns the next record, whose bytes are valid until the following call. The error is
// io.EOF at the end of the input. If [IsBadLine] holds for it, Row.Line is set and reading can
// continue.
func (p *Table) Next() (Row, error) {
	if p.separator == 0 {
		if err := p.detect(); err != nil {
			return Row{Line: 1}, err
		}
	}
	p.text = Reuse(p.text)
	for {
		p.key = nil
		p.value = nil
		piece, ends, err := p.lines.piece()
		line := p.lines.number
		switch {
		case err != nil:
			return Row{Line: line}, err
		case line <= p.skip, ends && (Blank(piece) || p.nextFile(line, piece)):
			continue
		case ends && p.plain(trimEnd(piece)):
			err = p.checkPlain(line, trimEnd(piece))
		default:
			err = p.record(line, piece, ends)
		}
		if !errors.Is(err, errSkipRow) {
			return Row{line, p.key, p.value}, err
		}
	}
}

// plain is the fast path for a row of an unquoted key and value. It reports whether line is one.
func (p *Table) plain(line []byte) bool {
	if p.template != nil || p.width != 2 || p.keyAt != 0 || p.valueAt != 1 || len(line) < 2 || bytes.IndexByte(line, '"') >= 0 {
		return false
	}
	var found bool
	p.key, p.value, found = bytes.Cut(line, []byte{p.separator})
	return found && bytes.IndexByte(p.value, p.separator) < 0 && !p.ambiguous(p.key)
}

// checkPlain checks the row that plain has split.
func (p *Table) checkPlain(line int64, text []byte) error {
	if err := checkLine(text); err != nil {
		return err
	}
	p.line = line
	p.columns = 2
	p.match.startRow()
	p.match.addField(0, p.key)
	p.match.addField(1, p.value)
	return p.checkForHeader()
}

// ambiguous reports whether an unquoted key suggests that the default delimiter is wrong.
func (p *Table) ambiguous(key []byte) bool {
	return !p.knownSeparator && (bytes.IndexByte(key, ';') >= 0 || bytes.IndexByte(key, '\t') >= 0)
}

// record parses the record whose first line is piece. ends is false if that line exceeds the size limit.
func (p *Table) record(line int64, piece []byte, ends bool) error {
	if !ends {
		return p.lines.skip()
	}
	p.checkOtherDelimiters(line, piece)
	first, _, _ := bytes.Cut(piece, []byte{p.separator})
	hasQuotedField := p.hasQuotedField(piece)
	if p.ambiguous(first) && !hasQuotedField {
		return ErrSeparator
	}
	if err := p.parse(line, piece); err != nil {
		return err
	}
	if err := p.checkForHeader(); err != nil {
		return err
	}
	if err := p.fitToWidth(hasQuotedField); err != nil {
		return err
	}
	if len(p.text) == 0 {
		return errSkipRow // an empty row of a spreadsheet
	}
	return checkText(p.text)
}

// fitToWidth ignores empty fields beyond the table's width, and completes a short row if the dialect allows it.
// It rejects any other row of the wrong width.
func (p *Table) fitToWidth(hasQuotedField bool) error {
	isEmptyRow := p.filled == 0 && p.columns > 1
	isShort := p.columns < p.width
	// If the header ends with a delimiter too, a field in that column means that the row has shifted.
	hasEmptyExtras := p.columns > p.width && p.filled <= cmp.Or(len(p.match.header), p.width)
	switch {
	case isEmptyRow, p.columns == p.width, hasEmptyExtras:
		return nil
	case isShort && p.dialect.ShortRows:
		for p.columns < p.width {
			p.endField()
		}
		return nil
	}
	advice := ""
	spansLines := p.lines.number > p.line
	if isShort {
		advice = "; if the missing fields are empty, import with --short-rows"
	}
	if spansLines || hasQuotedField && p.separator == '\t' {
		advice += literalQuotesAdvice
	}
	return BadLine(fmt.Errorf("expected %d columns, found %d%s", p.width, p.columns, advice))
}

// hasQuotedField reports whether a field starts with a quote on the first line of a record.
func (p *Table) hasQuotedField(line []byte) bool {
	return p.startsQuoted(line) || !p.dialect.LiteralQuotes && bytes.Contains(line, []byte{p.separator, '"'})
}

// startsQuoted reports whether the field at the start of text is quoted.
func (p *Table) startsQuoted(text []byte) bool {
	return len(text) > 0 && text[0] == '"' && !p.dialect.LiteralQuotes
}

// parse splits the record whose first line is piece into fields.
func (p *Table) parse(line int64, piece []byte) error {
	p.line = line
	p.columns = 0
	p.filled = 0
	p.start = 0
	p.quoted = false
	p.text = p.text[:0]
	p.ends = p.ends[:0]
	p.match.startRow()
	err := p.feed(piece)
	if err == nil && p.quoted {
		err = p.readContinuation(p.lines.most - len(piece))
	}
	return err
}

// readContinuation reads the remaining lines of a record whose first line ended inside quotes. most limits the
// remaining bytes. If the quoting turns out to be invalid, only the first line is rejected, and the input is rewound to
// the line after it.
//
// Even with hostile input, no line is parsed more than twice. If a rewound line ends inside quotes again, its record
// would continue like the broken one, so it gets the same error without reading on.
func (p *Table) readContinuation(most int) error {
	if p.line < p.broken.line {
		return p.broken.err
	}
	p.lines.hold()
	for p.quoted {
		piece, _, err := p.lines.piece()
		switch {
		case errors.Is(err, io.EOF), err == nil && p.lines.held > most:
			err = ErrOpenQuote
		case err == nil:
			err = p.feed(piece)
		}
		if err != nil {
			p.broken = brokenQuote{p.lines.number, err}
			p.lines.rewind(p.line)
			return err
		}
	}
	p.lines.release()
	if p.separator == '\t' { // Most TSV writers do not quote.
		p.warnOnce(multilineField, "a quoted field spans lines %d to %d, which are read as one row"+literalQuotesAdvice, p.line, p.lines.number)
	}
	return nil
}

// feed parses one line of the current record into fields.
func (p *Table) feed(line []byte) error {
	for {
		if !p.quoted {
			if !p.startsQuoted(line) {
				field, rest, more := bytes.Cut(line, []byte{p.separator})
				if !more {
					field = trimEnd(field)
				}
				if bytes.IndexByte(field, '\r') >= 0 {
					return ErrReturn
				}
				p.checkLiteralQuotes(field)
				p.text = append(p.text, field...)
				p.endField()
				if !more {
					return nil
				}
				line = rest
				continue
			}
			p.quoted = true
			line = line[1:]
		}
		quote := bytes.IndexByte(line, '"')
		if quote < 0 {
			p.text = append(p.text, line...)
			return nil
		}
		p.text = append(p.text, line[:quote]...)
		line = line[quote+1:]
		if len(line) > 0 && line[0] == '"' {
			p.text = append(p.text, '"')
			line = line[1:]
			continue
		}
		p.quoted = false
		p.endField()
		if len(trimEnd(line)) == 0 {
			return nil
		}
		if line[0] != p.separator {
			return p.afterQuote(line[0])
		}
		line = line[1:]
	}
}

// afterQuote returns the error for an unexpected byte c after a closing quote.
func (p *Table) afterQuote(c byte) error {
	switch {
	case c == '\r':
		return ErrReturn
	case !p.knownSeparator && (c == ';' || c == '\t'):
		return ErrSeparator
	}
	return ErrAfterQuote
}

// endField completes the current field, and keeps it if it is the key or value.
func (p *Table) endField() {
	if p.columns == p.keyAt {
		p.key = p.text[p.start:]
	}
	if p.columns == p.valueAt {
		p.value = p.text[p.start:]
	}
	p.match.addField(p.columns, p.text[p.start:])
	isHeader := p.placeholders == nil
	if p.template != nil && (isHeader || p.columns < p.width) {
		p.ends = append(p.ends, len(p.text))
	}
	p.columns++
	if len(p.text) > p.start {
		p.filled = p.columns
	}
	p.start = len(p.text)
}

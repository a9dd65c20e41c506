package ingest

import (
	"cmp"
	"slices"
	"strconv"
)

// This file finds the header of a table, by these rules:
//
//   - The header is the row that has the selected names, by default key and value. With Layout.Header it is otherwise
//     the first row that has a delimiter.
//   - Rows above it are skipped only if they cannot be records of the table.
//   - A later row that equals the header is skipped, as in joined files.
//   - If no row has those names, table_headerless.go decides what the first one is.

// headerSearchRows is how far a header with selected names is looked for.
const headerSearchRows = 1000

// header is the row that names the columns. Its zero value stands for a table without one.
type header struct {
	line     int64
	names    []string // up to the last that is not empty
	selected []string // the names that make a later row look like a header, or nil
}

// detect resolves the layout from the first rows, and consumes the header.
func (t *Table) detect() error {
	if err := t.layout.Check(); err != nil {
		return err
	}
	t.literalQuotes = t.dialect.Quotes == QuotesLiteral
	t.trimSpaces = t.layout.TrimSpaces
	key, _ := strconv.Atoi(t.layout.KeyColumn) // A name is found with the header.
	t.columns = columns{needed: 2, written: 2, key: max(0, key-1), value: 1}
	t.detectLineEnds()
	if t.readDeclaration() {
		t.layout.Delimiter = t.delimiter
	}
	if t.layout.HeaderLine > 0 {
		return t.useHeaderLine()
	}
	if t.layout.NoHeader {
		return t.useUnnamed()
	}
	most := SampleRows
	if len(t.wantedNames()) > 0 {
		most = headerSearchRows
	}
	if named := t.findNames(t.candidates(), most); named.rows != nil {
		t.delimiter = named.delimiter
		return t.useNamedHeader(named.rows)
	}
	if t.layout.Header || len(t.wantedNames()) > 0 {
		return t.useFirstRow()
	}
	return t.useUnnamed()
}

// wantedNames returns the names that the header must have.
func (t *Table) wantedNames() []string {
	if t.template != nil {
		return slices.Concat(t.template.names, t.layout.names())
	}
	return t.layout.names()
}

// headerNames returns the names by which the header is found.
func (t *Table) headerNames() []string {
	if names := t.wantedNames(); len(names) > 0 {
		return names
	}
	return []string{"key", "value"}
}

// findNames returns the sample up to the first row that has a delimiter and the headerNames. It has no rows if there is no
// such row among the most. It waits for further input only if it must.
func (t *Table) findNames(candidates []byte, most int) (best reading) {
	names := t.headerNames()
	isNamed := func(r *row) bool { return r.columns > 1 && r.hasNames(names) }
	for _, mayWait := range []bool{false, true} {
		for _, delimiter := range candidates {
			isLast := func(r *row) bool { return isNamed(r) || (!mayWait && !t.lines.Ready()) }
			rows := t.sample(delimiter, most, isLast)
			if len(rows) == 0 || !isNamed(&rows[len(rows)-1].row) {
				continue
			}
			if best.rows == nil || rows[len(rows)-1].line < best.rows[len(best.rows)-1].line {
				best = reading{delimiter, rows}
			}
		}
		if best.rows != nil {
			break
		}
	}
	return best
}

// useHeaderLine reads the header where the layout has it.
func (t *Table) useHeaderLine() error {
	line := int64(t.layout.HeaderLine)
	t.skipThrough(line - 1)
	found := t.findNames(t.candidates(), 1)
	if found.rows == nil {
		var err error
		if found, err = t.chooseDelimiter(t.candidates()); err != nil {
			return err
		}
	}
	if len(found.rows) == 0 || found.rows[0].line != line {
		return cmp.Or(t.lines.failure(), Doubtf("header line %d is empty or past the end of the input", line))
	}
	t.delimiter = found.delimiter
	return t.readHeader(&found.rows[0])
}

// useNamedHeader makes the last of rows the header, if its names prove that the others are titles.
func (t *Table) useNamedHeader(rows []sampleRow) error {
	named := &rows[len(rows)-1]
	wanted := t.wantedNames()
	record := slices.IndexFunc(rows[:len(rows)-1], func(r sampleRow) bool { return t.mayBeRecord(&r, named) })
	uncommented := slices.DeleteFunc(slices.Clone(rows), func(r sampleRow) bool { return r.isComment })
	if record < 0 && len(uncommented) > SampleRows {
		record = 0
	}
	switch above := t.tableAbove(named); {
	case record >= 0 && len(wanted) > 0:
		return t.readHeader(&rows[record]) // It fails, and says what that row lacks.
	case record >= 0:
		return titleDoubt(&rows[record].row, &named.row)
	case above != nil:
		return Doubtf("the rows from %v may be data above the header; import with %v to skip them, or split the file there",
			&above.row, headerAt(named.line))
	case len(wanted) > 0 && !t.layout.Header && !slices.ContainsFunc(wanted, isWord):
		return Doubtf("%v may be data; import with --header if it is the header; %s", &named.row, numberAdvice)
	}
	return t.readHeader(named)
}

// mayBeRecord reports whether a row above a header with the headerNames could be part of the table.
func (t *Table) mayBeRecord(r, header *sampleRow) bool {
	isAllowedShort := t.dialect.ShortRows && r.columns < header.columns
	hasWidth := r.columns == header.columns || r.filled == header.filled || isAllowedShort
	isSentence := r.isSpaced() && !header.hasSpaced
	if r.isComment || isSentence || !hasWidth || r.cells() < min(2, header.columns) {
		return false
	}
	// An empty row ends the titles. A single name can also be a field of the data, and key and value were not asked for.
	isEvident := header.isApart && (len(t.wantedNames()) > 1 || r.cells() < header.cells())
	return !isEvident
}

// useFirstRow reads a header that has none of the headerNames, or only one column.
func (t *Table) useFirstRow() error {
	found, err := t.chooseDelimiter(t.candidates())
	if err != nil {
		return err
	}
	if len(found.rows) == 0 {
		return t.checkEmpty()
	}
	t.delimiter = found.delimiter
	rows := found.rows
	if wanted := t.wantedNames(); len(wanted) > 0 {
		if at := slices.IndexFunc(rows, func(r sampleRow) bool { return r.hasNames(wanted) }); at >= 0 {
			return t.useNamedHeader(rows[:at+1])
		}
		return t.readHeader(&rows[firstOfTable(rows)]) // It fails, and says what that row lacks.
	}
	first, err := t.declaredHeader(rows)
	if err != nil {
		return err
	}
	t.ReportHeader(first.String())
	return t.readHeader(first)
}

// declaredHeader returns the row that Layout.Header means. That is a doubt only if it, or a row above it, looks like a title.
func (t *Table) declaredHeader(rows []sampleRow) (*sampleRow, error) {
	at := max(0, slices.IndexFunc(rows, func(r sampleRow) bool { return r.columns > 1 || r.err != nil }))
	first := &rows[at]
	followsComment := at > 0 && rows[at-1].isComment
	isEvident := first.isApart || followsComment || isHeader(rows[at:], t.columns.key)
	if at > 0 && (countNumbers(first.names()) > 0 || !isEvident) {
		return nil, askHeader(&first.row, headerAt(first.line))
	}
	if other := laterHeader(rows[at:], t.columns.key); other != nil && first.err == nil {
		return nil, titleDoubt(&first.row, &other.row)
	}
	return first, nil
}

// checkEmpty is for a table that needs a header, and has none in its sample. It returns io.EOF if there are no rows either.
func (t *Table) checkEmpty() error {
	t.delimiter = t.candidates()[0]
	for {
		err := t.scan()
		if IsBadLine(err) || t.row.filled > 0 {
			return Doubtf("found no header above line %d; name its line with --header-line", t.row.line)
		}
		if err != nil {
			return err
		}
	}
}

func titleDoubt(first, second *row) error {
	return Doubtf("%v may be a title above the header on %v; import with %v to skip it, with %v if it is the header itself, "+
		"or with %v if all rows are data", first, second, headerAt(second.line), headerAt(first.line), Layout{NoHeader: true})
}

// readHeader consumes the input through a header, and selects the columns.
func (t *Table) readHeader(r *sampleRow) error {
	t.skipThrough(r.line - 1)
	t.trimSpaces = t.layout.TrimSpaces || (r.isSpaced() && t.delimiter != '\t')
	err := t.scan()
	if err == nil {
		err = t.selectNamed()
	}
	if err != nil {
		// The cause is not wrapped, because no row can be read without the header.
		return cmp.Or(t.lines.failure(), Doubtf("header on %v: %s%s", &t.row, t.withQuoteAdvice(err).Error(), t.columnAdvice(err)))
	}
	names := t.row.names()
	selected := t.wantedNames()
	if len(selected) == 0 {
		selected = []string{names[t.columns.key], names[max(0, t.columns.value)]}
	}
	if !slices.ContainsFunc(selected, isWord) {
		selected = nil
	}
	t.header = header{line: t.row.line, names: names[:t.row.filled], selected: selected}
	t.isAssumed = false
	return nil
}

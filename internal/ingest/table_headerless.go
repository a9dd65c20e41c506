package ingest

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
)

// This file starts a table whose first row does not name the selected columns. That row is data if its key cannot be a
// column's name. Otherwise the user must say what it is.

var uuid = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// useNoHeader reads a table of which every row is data.
func (t *Table) useNoHeader() error {
	found, err := t.chooseDelimiter(t.candidates())
	if err != nil {
		return err
	}
	t.delimiter = found.delimiter
	t.isAssumed = t.layout.Delimiter == 0 && t.delimiter == ','
	t.columns = columns{needed: 2, written: 2, key: 0, value: 1}
	if !t.layout.NoHeader {
		t.header.selected = t.headerNames()
	}
	rows := found.rows
	if len(rows) == 0 {
		return nil
	}
	if t.dialect.ShortRows && t.isAssumed && !slices.ContainsFunc(rows, func(r sampleRow) bool { return r.columns > 1 }) {
		return Doubtf("found no delimiter in the first rows, so --short-rows would store each line as a key; name it with --delimiter")
	}
	table := rows[firstOfTable(rows):]
	err = t.selectUnnamed(table)
	if unsure := t.possibleHeader(rows); unsure != nil && !errors.Is(err, errNoColumn) {
		return headerDoubt(unsure, err)
	}
	if err != nil {
		return Doubtf("%v: %w", &table[0].row, err)
	}
	return nil
}

// possibleHeader returns the first row that would be stored, if its key could be a column's name. Otherwise it returns nil.
// A number alone may be a title such as a year, so then the next row is tested too.
func (t *Table) possibleHeader(rows []sampleRow) *row {
	if t.layout.NoHeader {
		return nil
	}
	rows = slices.DeleteFunc(slices.Clone(rows), func(r sampleRow) bool { return r.err != nil || (r.columns < 2 && !t.dialect.ShortRows) })
	for i, r := range rows {
		key := r.name(t.columns.key)
		switch {
		case number.Match(key) && r.mayBeTitle():
			continue
		case number.Match(key), uuid.Match(key):
			return nil
		case i+1 < len(rows) && !r.isComment && sharesPrefix(key, rows[i+1].name(t.columns.key)):
			return nil
		}
		return &r.row
	}
	return nil
}

// sharesPrefix reports whether two keys are equal up to and including the first colon or slash.
func sharesPrefix(key, next []byte) bool {
	end := bytes.IndexAny(key, ":/")
	return end >= 0 && bytes.HasPrefix(next, key[:end+1])
}

// headerDoubt asks whether a row is the header. columnsErr is set if the columns must be selected in either case.
func headerDoubt(r *row, columnsErr error) error {
	more := ""
	switch {
	case columnsErr != nil:
		more = "; also " + columnsErr.Error() + wholeRowsAdvice
	case r.mayBeTitle():
		more = "; if it is a title, name the header's line with import's --header-line"
	}
	return Doubtf("%v may be a header or data; import with %v if it is the header, or with %v if it is data%s",
		r, Layout{Header: true}, Layout{NoHeader: true}, more)
}

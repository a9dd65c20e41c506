package ingest

import (
	"bytes"
	"fmt"
	"slices"
	"unicode"
)

// This file starts a table that has no known header.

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
	if !t.layout.NoHeader {
		if err := t.checkAllAreData(rows); err != nil {
			return err
		}
	}
	if t.layout.Delimiter == 0 && t.delimiter != '\t' && isSpaced(rows) {
		return t.spacesDoubt(rows[firstOfTable(rows)].line)
	}
	return t.selectUnnamed(rows[firstOfTable(rows):])
}

// checkAllAreData returns a doubt if one of the first rows of a table without a known header looks like a header or title.
func (t *Table) checkAllAreData(rows []sampleRow) error {
	const isData = ", or with --header=false if all rows are data (or start the file with the header key,value)"
	first := firstOfTable(rows)
	for i := first; i < len(rows); i++ {
		isBelowTitle := i == first+1 && !rows[i].hasDigits() && rows[i].hasKeyName() && standsOut(rows[i:], hasDigits)
		mayStartTable := i == first || rows[i].isApart || isBelowTitle
		if !mayStartTable || !looksLikeHeader(rows[i:]) {
			continue
		}
		flags := "--header"
		if i > 0 {
			flags = fmt.Sprint("--header-line ", rows[i].line)
		}
		if rows[i].filled > 2 && t.layout.KeyColumn == "" {
			flags += " --key-template"
		}
		return Doubtf("%v looks like a header; import with %s if it is%s", &rows[i].row, flags, isData)
	}
	for _, r := range rows[:first] {
		isRejected := r.columns < 2 || r.err != nil
		if !isRejected && bytes.ContainsFunc(r.text, unicode.IsLetter) {
			return Doubtf("%v may be a title or header; import with --header-line %d to start below it%s", &r.row, r.line, isData)
		}
	}
	return nil
}

package ingest

import (
	"bytes"
	"regexp"
	"slices"
)

// This file tells titles from the header below them.

// remark matches the start of a comment that cannot be a key such as #ff0000.
var remark = regexp.MustCompile(`^#+(\s|$)`)

// mayBeTitle reports whether the row could be a title or comment.
func (r *row) mayBeTitle() bool { return r.cells() < 2 || r.isComment }

// firstOfTable returns the index of the first row that is no title, or 0.
func firstOfTable(rows []sampleRow) int {
	return max(0, slices.IndexFunc(rows, func(r sampleRow) bool { return !r.mayBeTitle() }))
}

// isAboveDigits reports whether the first row has no digit, and a name above a column of which all fields have one. It
// needs two such fields, and ignores empty ones.
func isAboveDigits(rows []sampleRow) bool {
	if rows[0].filled < 2 || rows[0].hasDigits() {
		return false
	}
	for column, name := range rows[0].names() {
		withDigits := 0
		others := 0
		for _, r := range rows[1:] {
			switch field := r.name(column); {
			case bytes.ContainsAny(field, digits):
				withDigits++
			case len(field) > 0:
				others++
			}
		}
		if name != "" && withDigits >= 2 && others == 0 {
			return true
		}
	}
	return false
}

// tableAbove returns the first row of a table above a header, with any delimiter, or nil. Two rows of the header's
// width are a table, and so are three of another width.
func (t *Table) tableAbove(header *sampleRow) *sampleRow {
	for _, delimiter := range append([]byte{t.delimiter}, Delimiters...) {
		byWidth := map[int][]sampleRow{}
		for _, r := range t.sample(delimiter, SampleRows, func(r *row) bool { return r.line >= header.line }) {
			if r.line >= header.line || r.cells() < 2 || remark.Match(r.field(0)) {
				continue
			}
			byWidth[r.filled] = append(byWidth[r.filled], r)
			if rows := byWidth[r.filled]; len(rows) == 3 || (len(rows) == 2 && r.filled == header.filled) {
				return &rows[0]
			}
		}
	}
	return nil
}

// laterHeader returns a row that may be the header instead of the first, or nil.
func laterHeader(rows []sampleRow) *sampleRow {
	if len(rows) < 2 {
		return nil
	}
	first := &rows[0]
	second := &rows[1]
	// A spreadsheet pads a title with empty fields. In a header, only the first name is commonly missing.
	isPadded := first.cells() < 2 && (first.filled < 2 || second.filled > 2)
	isRemark := first.isComment && first.isSpaced()
	isSetOff := second.isApart && (len(rows) == 2 || !rows[2].isApart)
	isTitleAboveNames := first.mayBeTitle() && countNumbers(second.names()) == 0
	if isPadded || isRemark || isTitleAboveNames {
		return &rows[1+firstOfTable(rows[1:])]
	}
	if isSetOff && !second.hasDigits() {
		return second
	}
	for i := 1; i < len(rows); i++ {
		mayStartTable := rows[i].isApart || i == 1
		if mayStartTable && isAboveDigits(rows[i:]) {
			return &rows[i]
		}
	}
	return nil
}

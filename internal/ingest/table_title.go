package ingest

import (
	"regexp"
	"slices"
)

// This file tells titles from the header below them.

// remark matches the start of a comment that cannot be a key such as #ff0000.
var remark = regexp.MustCompile(`^#+(\s|$)`)

func (r *row) isRemark() bool { return remark.Match(r.field(0)) }

// mayBeTitle reports whether the row could be a title or comment.
func (r *row) mayBeTitle() bool { return r.cells() < 2 || r.isComment }

// firstOfTable returns the index of the first row that is no title, or 0.
func firstOfTable(rows []sampleRow) int {
	return max(0, slices.IndexFunc(rows, func(r sampleRow) bool { return !r.mayBeTitle() }))
}

// tableAbove returns the first row of a table above a header, with any delimiter, or nil. Two rows of the header's
// width are a table, and so are three of another width.
func (t *Table) tableAbove(header *sampleRow) *sampleRow {
	for _, delimiter := range append([]byte{t.delimiter}, Delimiters...) {
		byWidth := map[int][]sampleRow{}
		for _, r := range t.sample(delimiter, SampleRows, func(r *row) bool { return r.line >= header.line }) {
			if r.line >= header.line || r.cells() < 2 || r.isRemark() {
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

// laterHeader returns the row that may be the header, if the first is written like a title. Otherwise it returns nil.
func laterHeader(rows []sampleRow, key int) *sampleRow {
	if len(rows) < 2 || isData(rows[1:], key) {
		return nil
	}
	first := &rows[0]
	second := &rows[1]
	// A spreadsheet pads a title with empty fields. In a header, only the first name is commonly missing.
	isPadded := first.cells() < 2 && (first.filled < 2 || second.filled > 2)
	isSentence := first.isComment && first.isSpaced()
	isSetOff := first.mayBeTitle() || first.filled < second.filled || second.isApart
	if isPadded || isSentence || (isSetOff && isHeader(rows[1:], key)) {
		return &rows[1+firstOfTable(rows[1:])]
	}
	return nil
}

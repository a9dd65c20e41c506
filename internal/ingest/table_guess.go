package ingest

import (
	"regexp"
	"slices"
	"strings"
)

// This file guesses whether a row is a header or title. A guess only ever causes a doubt, and never decides how a row is read.

var (
	// keyName matches common names of a key column.
	keyName = regexp.MustCompile(`^(?i:(.*[\s#_-])?(id|key|name|code|sku|uuid|e-?mail|user(name|id)?))$|[a-z]I[dD]$`)
	number  = regexp.MustCompile(`^[-+]?[\d.,]*\d%?$`)
	// remark matches the start of a comment that cannot be a key such as #ff0000.
	remark = regexp.MustCompile(`^#+(\s|$)`)
)

// manyRows of numbers make a word above them stand out without other evidence, and outweigh one gap such as NA.
const manyRows = 9

func isNumber(field string) bool { return number.MatchString(field) }

// countNumbers returns how many of the fields are numbers.
func countNumbers(fields []string) int {
	return len(slices.DeleteFunc(slices.Clone(fields), func(field string) bool { return !isNumber(field) }))
}

func hasDigits(field string) bool { return strings.ContainsAny(field, digits) }

// mayBeTitle reports whether the row could be a title or comment.
func (r *row) mayBeTitle() bool { return r.cells() < 2 || r.isComment }

func (r *row) hasKeyName() bool { return slices.ContainsFunc(r.names(), keyName.MatchString) }

// firstOfTable returns the index of the first row that is no title, or 0.
func firstOfTable(rows []sampleRow) int {
	return max(0, slices.IndexFunc(rows, func(r sampleRow) bool { return !r.mayBeTitle() }))
}

// looksLikeHeader reports whether the first row names the columns of the others. Without digits, it needs a common name
// of keys or values, or a column that has digits in the other rows. With digits, it needs a word above numbers.
func looksLikeHeader(rows []sampleRow) bool {
	first := &rows[0]
	if first.filled < 2 {
		return false
	}
	if first.hasDigits() {
		return (first.hasKeyName() || len(rows) > manyRows) && standsOut(rows, isNumber)
	}
	return first.hasKeyName() || first.hasNames([]string{"value"}) || standsOut(rows, hasDigits)
}

// standsOut reports whether, in some column, isData holds for nearly all fields below the first but not for the first.
// It needs two such fields, and ignores empty ones.
func standsOut(rows []sampleRow, isData func(string) bool) bool {
	for column, name := range rows[0].names() {
		data := 0
		others := 0
		for _, r := range rows[1:] {
			switch field := string(r.name(column)); {
			case isData(field):
				data++
			case field != "":
				others++
			}
		}
		if name != "" && !isData(name) && data >= max(2, manyRows*others) {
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
			if rows := byWidth[r.filled]; len(rows) == 3 || len(rows) == 2 && r.filled == header.filled {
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
	if isPadded || isRemark || first.mayBeTitle() && countNumbers(second.names()) == 0 {
		return &rows[1+firstOfTable(rows[1:])]
	}
	if isSetOff && !second.hasDigits() {
		return second
	}
	for i := 1; i < len(rows); i++ {
		mayStartTable := rows[i].isApart || i == 1 && !first.hasKeyName()
		if mayStartTable && looksLikeHeader(rows[i:]) {
			return &rows[i]
		}
	}
	return nil
}

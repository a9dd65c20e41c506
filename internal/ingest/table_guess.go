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
	number  = regexp.MustCompile(`^[-+]?[\d.,]*\d$`)
)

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
// of keys or a column that has digits in all other rows. With digits, it needs such a name and a word above numbers.
func looksLikeHeader(rows []sampleRow) bool {
	first := &rows[0]
	if first.filled < 2 {
		return false
	}
	if first.hasDigits() {
		return first.hasKeyName() && standsOut(rows, isNumber)
	}
	return first.hasKeyName() || standsOut(rows, hasDigits)
}

// standsOut reports whether, in some column, isData holds for two or more rows below the first but not for the first.
func standsOut(rows []sampleRow, isData func(string) bool) bool {
	if len(rows) <= 2 {
		return false
	}
	for column, name := range rows[0].names() {
		differs := func(r sampleRow) bool { return !isData(string(r.name(column))) }
		if name != "" && !isData(name) && !slices.ContainsFunc(rows[1:], differs) {
			return true
		}
	}
	return false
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

// templateFlag returns a value of --key-template for a header, for a shell.
func templateFlag(names []string) string {
	name := names[max(0, slices.IndexFunc(names, keyName.MatchString))]
	if !plainColumn.MatchString(name) {
		name = "COLUMN"
	}
	return "'{" + name + "}'"
}

// plainColumn matches names that need no escaping in a template or a shell's quotes.
var plainColumn = regexp.MustCompile(`^[\pL\d_ .-]{1,80}$`)

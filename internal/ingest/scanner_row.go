package ingest

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// row is the result of a scanner.
type row struct {
	line    int64  // where it starts
	text    []byte // the fields without their quotes
	ends    []int  // the offset in text after each of the first maxColumns fields
	columns int
	filled  int // the number of fields up to the last that is not empty
	spelling
}

// spelling is how a row was written, which hints at whether it is read with the right rules.
type spelling struct {
	isComment       bool // it starts with #
	isMultiline     bool
	endsInLF        bool
	hasQuotes       bool // a field is quoted
	hasSpacedQuote  bool // a quoted field has a space outside its quotes
	hasForeignQuote bool // a quote would open or close a field with another of the Delimiters
	hasSpaced       bool // a space and other text follow a delimiter
	hasUnspaced     bool // other text follows a delimiter
}

// isSpaced reports whether the row is written like "a, b, c".
func (s spelling) isSpaced() bool { return s.hasSpaced && !s.hasUnspaced }

func (r *row) endField() {
	if r.columns < maxColumns {
		r.ends = append(r.ends, len(r.text))
	}
	r.columns++
}

// field returns a column of the row, or nothing if the row is shorter.
func (r *row) field(column int) []byte {
	switch {
	case column >= len(r.ends):
		return r.text[:0]
	case column == 0:
		return r.text[:r.ends[0]]
	}
	return r.text[r.ends[column-1]:r.ends[column]]
}

// name returns a field as the name of a column, without the padding around it.
func (r *row) name(column int) []byte { return bytes.Trim(r.field(column), " \t\u00a0\"") }

// names returns the fields as a header.
func (r *row) names() []string {
	names := make([]string, len(r.ends))
	for i := range names {
		names[i] = string(r.name(i))
	}
	return names
}

// hasNames reports whether each of the names is a field, in any letter case.
func (r *row) hasNames(names []string) bool {
	for _, name := range names {
		found := false
		for column := 0; column < len(r.ends) && !found; column++ {
			found = bytes.EqualFold(r.name(column), []byte(name))
		}
		if !found {
			return false
		}
	}
	return true
}

// equals reports whether the row has just these names, apart from empty fields at its end. Letter case counts only for a
// single name, which is weak evidence.
func (r *row) equals(names []string) bool {
	for column, name := range names {
		field := r.name(column)
		if string(field) != name && (len(names) == 1 || !bytes.EqualFold(field, []byte(name))) {
			return false
		}
	}
	return r.filled <= len(names)
}

// cells returns the number of fields that are not blank.
func (r *row) cells() int {
	return len(slices.DeleteFunc(r.names(), func(name string) bool { return name == "" }))
}

const digits = "0123456789"

func (r *row) hasDigits() bool { return bytes.ContainsAny(r.text, digits) }

var number = regexp.MustCompile(`^[-+]?[\d.,]*\d$`)

// countNumbers returns how many of the fields are numbers.
func countNumbers(fields []string) int {
	return len(slices.DeleteFunc(slices.Clone(fields), func(field string) bool { return !number.MatchString(field) }))
}

// isWord reports whether a name is evidence of a header. Empty fields and integers are common in data.
func isWord(name string) bool { return strings.Trim(name, digits) != "" }

// String names the row and its first fields for a message.
func (r *row) String() string {
	const shown = 6
	names := r.names()
	if len(names) > shown {
		return fmt.Sprintf("line %d (%s, ...)", r.line, QuoteNames(names[:shown]))
	}
	return fmt.Sprintf("line %d (%s)", r.line, QuoteNames(names))
}

package ingest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// This file recognizes headers among the rows of data, as in joined files or below a title that was taken for the
// header. Only a copy of the header is skipped. Any other row stays data, with a warning.

// maxHeaderWarnings is how many rows are reported as possible headers.
const maxHeaderWarnings = 10

// maxSearchedHeader is the longest line that is split with other delimiters too, which takes much longer than parsing it.
const maxSearchedHeader = 4 << 10

// headerMatch compares a row with the header field by field, so a wide row takes no memory.
type headerMatch struct {
	header   []string // its names up to the last that is not empty; nil if there is none
	selected []string // the names that make a row a possible header; nil if no row is one

	// The current row.
	differs bool   // a field differs from the header's
	found   []bool // for each of selected
}

func newHeaderMatch(header, selected []string) headerMatch {
	for len(header) > 0 && header[len(header)-1] == "" {
		header = header[:len(header)-1]
	}
	return headerMatch{header: header, selected: selected, found: make([]bool, len(selected))}
}

func (m *headerMatch) startRow() {
	m.differs = false
	clear(m.found)
}

func (m *headerMatch) addField(column int, field []byte) {
	field = bytes.TrimFunc(field, isPadding)
	name := ""
	if column < len(m.header) {
		name = m.header[column]
	}
	m.differs = m.differs || string(field) != name
	for i, wanted := range m.selected {
		m.found[i] = m.found[i] || bytes.EqualFold(field, []byte(wanted))
	}
}

// isRepeat reports whether the current row, which has this many columns, equals the header.
func (m *headerMatch) isRepeat(columns int) bool {
	return !m.differs && len(m.header) > 0 && columns >= len(m.header)
}

func (m *headerMatch) hasSelectedNames() bool {
	return len(m.found) > 0 && !slices.Contains(m.found, false)
}

// isPadding reports whether a character is ignored around a name.
func isPadding(c rune) bool { return c == ' ' || c == '\t' || c == '\u00a0' || c == '"' }

// setHeader records the header whose columns have been selected.
func (p *Table) setHeader(names []string) {
	header := make([]string, len(names))
	for i, name := range names {
		header[i] = strings.TrimFunc(name, isPadding)
	}
	selected := p.wantedNames()
	if len(selected) == 0 {
		selected = []string{header[p.keyAt], header[p.valueAt]}
	}
	if !slices.ContainsFunc(selected, isWord) {
		selected = nil
	}
	p.match = newHeaderMatch(header, selected)
}

// hasHeader reports whether the columns have names. It is valid after the first call of Next.
func (p *Table) hasHeader() bool { return len(p.match.header) > 0 }

// isWord reports whether a name is evidence of a header. Empty fields and integers are common in data.
func isWord(name string) bool { return strings.Trim(name, "0123456789") != "" }

// checkForHeader returns errSkipRow if the current row repeats the header, and warns if it may be another one.
func (p *Table) checkForHeader() error {
	switch {
	case p.match.isRepeat(p.columns):
		p.warnOnce(repeatedHeader, "skipped line %d, which repeats the header; further repeats are skipped too", p.line)
		return errSkipRow
	case p.match.hasSelectedNames():
		p.warnOfLaterHeader(p.line)
	}
	return nil
}

// checkOtherDelimiters warns if a line near the start is a header with another delimiter than the default. Long titles
// can hide it from the sample.
func (p *Table) checkOtherDelimiters(line int64, piece []byte) {
	if p.knownSeparator || line > headerSearchLines || len(piece) > maxSearchedHeader {
		return
	}
	if _, isNamed := p.namedHeader(sampleText(piece), Delimiters); isNamed {
		p.warnOfLaterHeader(line)
	}
}

func (p *Table) warnOfLaterHeader(line int64) {
	isReported := slices.Contains(p.possibleHeaders, line)
	if isReported || len(p.possibleHeaders) >= maxHeaderWarnings {
		return
	}
	p.possibleHeaders = append(p.possibleHeaders, line)
	message := fmt.Sprintf("line %d looks like a header because it has %s, but is read as data; "+
		"import with --header-line %[1]d if it is the header, or split the file there if it starts another table", line, quoteAll(p.match.selected))
	if len(p.possibleHeaders) == maxHeaderWarnings {
		message += "; further such lines are not listed"
	}
	p.warn(message)
}

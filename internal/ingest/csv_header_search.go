package ingest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file finds the advice for a table whose header is not where it was expected. It never chooses the header.

const (
	// headerSearchLines is how far a header that the sample has missed is looked for, to name its line.
	headerSearchLines = 1000

	numberAdvice = "a placeholder is a name in the header, so for a table without one, select columns by number with --key-column and --value-column"
)

// errNoColumn is the error for a placeholder that the header lacks.
var errNoColumn = errors.New("no column")

// skipTo consumes the input before a line, and remembers the first skipped line that has the header's names.
func (p *Table) skipTo(line int64) error {
	for p.lines.number+1 < line {
		text, err := p.lines.Line()
		if err != nil && !IsBadLine(err) {
			return err
		}
		isSearching := p.skippedHeader == 0 && p.lines.number <= headerSearchLines
		if isSearching && p.lines.number != p.skip && p.mayBeHeader(sampleText(text)) {
			p.skippedHeader = p.lines.number
		}
	}
	return nil
}

// mayBeHeader reports whether a line has the names of the header.
func (p *Table) mayBeHeader(text string) bool {
	candidates := Delimiters
	if p.layout.Delimiter != 0 {
		candidates = string(p.layout.Delimiter)
	}
	return slices.ContainsFunc([]byte(candidates), func(delimiter byte) bool {
		return hasNames(p.dialect.split(strings.ToLower(text), delimiter), p.headerNames())
	})
}

// withHeaderAdvice adds advice to the error about a header that cannot be used. It consumes input.
func (p *Table) withHeaderAdvice(err error) error {
	if p.hasOnlyNumbers() {
		return fmt.Errorf("%w; %s", err, numberAdvice)
	}
	for p.skippedHeader == 0 && p.lines.number < headerSearchLines {
		if readErr := p.skipTo(p.lines.number + 2); readErr != nil {
			break
		}
	}
	switch {
	case p.skippedHeader > 0:
		return fmt.Errorf("%w; line %d has %s, so if it is the header, import with --header-line %[2]d", err, p.skippedHeader, quoteAll(p.headerNames()))
	case errors.Is(err, errNoColumn):
		return fmt.Errorf("%w; use a name in the header, or select another header with --header-line", err)
	}
	return err
}

// hasOnlyNumbers reports whether all names by which the header is found are numbers, as in the template {1}.
func (p *Table) hasOnlyNumbers() bool { return !slices.ContainsFunc(p.headerNames(), isWord) }

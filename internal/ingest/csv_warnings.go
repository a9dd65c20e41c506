package ingest

import (
	"bytes"
	"fmt"
)

// rowWarning is a kind of warning that any number of rows can cause.
type rowWarning int

const (
	spaceBeforeQuote rowWarning = iota
	quoteAfterDelimiter
	multilineField
	repeatedHeader
	duplicateNames
	rowWarnings // the number of kinds
)

// warnOnce gives a warning, unless one of its kind has been given.
func (p *Table) warnOnce(kind rowWarning, format string, args ...any) {
	if !p.warned[kind] {
		p.warned[kind] = true
		p.warn(fmt.Sprintf(format, args...))
	}
}

// checkLiteralQuotes warns if a quote in an unquoted field may have been meant to start a field. Quotes are ordinary in TSV.
func (p *Table) checkLiteralQuotes(field []byte) {
	if p.separator == '\t' || p.dialect.LiteralQuotes || bytes.IndexByte(field, '"') < 0 {
		return
	}
	if p.startsQuoted(bytes.TrimLeft(field, " ")) {
		p.warnOnce(spaceBeforeQuote, "line %d has a space before a quote, so both are part of the field; if the field is meant to be quoted, remove the space", p.line)
	}
	if p.knownSeparator {
		return
	}
	for _, delimiter := range []byte(Delimiters) {
		if bytes.Contains(field, []byte{delimiter, '"'}) {
			p.warnOnce(quoteAfterDelimiter, "line %d has a quote after %q, but is split at commas; import with --delimiter to name the right one", p.line, string(delimiter))
		}
	}
}

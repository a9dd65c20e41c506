package ingest

import "fmt"

// rowWarning is a kind of warning that any number of rows can cause.
type rowWarning int

const (
	spaceBeforeQuote rowWarning = iota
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

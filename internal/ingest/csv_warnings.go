package ingest

import "fmt"

// rowWarning is a kind of warning that any number of rows can cause.
type rowWarning int

const (
	spaceBeforeQuote rowWarning = iota
	multilineField
	rowWarnings // the number of kinds
)

// warnOfRow gives a warning, unless one of its kind has been given.
func (p *Table) warnOfRow(kind rowWarning, format string, args ...any) {
	if p.warned[kind] == 0 {
		p.warned[kind]++
		p.warn(fmt.Sprintf(format, args...))
	}
}

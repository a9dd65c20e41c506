package ingest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Layout describes a table. Anything left at its zero value is detected from the first lines.
type Layout struct {
	Header      bool   // the first row after any titles is a header
	NoHeader    bool   // every row is data
	HeaderLine  int    // line number of the header, from 1
	KeyColumn   string // a name in the header, or a number from 1
	ValueColumn string // like KeyColumn
	Delimiter   byte
	TrimSpaces  bool // spaces around a field are not part of it
	KeepSpaces  bool // spaces are data even if every row has one after each delimiter, unless the header has too
	LastWins    bool // a row may replace an earlier one that has the same key
}

// Dialect describes a table that departs from RFC 4180.
type Dialect struct {
	Quotes    Quotes
	ShortRows bool // a row may omit its last fields, which are then empty
}

// Quotes says what a quote at the start of a field means.
type Quotes int

// The meanings of a quote.
const (
	QuotesUnknown Quotes = iota // it opens a quoted field, but TSV that this may misread is a doubt
	QuotesEnclose               // it opens a quoted field
	QuotesLiteral               // it is an ordinary character
)

// Check returns an error if the layout cannot describe any table.
func (l Layout) Check() error {
	for _, column := range []string{l.KeyColumn, l.ValueColumn} {
		if n, err := strconv.Atoi(column); err == nil && n < 1 {
			return fmt.Errorf("column %d: columns are numbered from 1", n)
		}
	}
	switch {
	case l.HeaderLine < 0:
		return fmt.Errorf("header line %d: lines are numbered from 1", l.HeaderLine)
	case l.NoHeader && l.declaresHeader():
		return errors.New("a file without a header has no header line or column names; select columns by number")
	case l.TrimSpaces && l.KeepSpaces:
		return errors.New("spaces cannot be both trimmed and kept")
	case l.Delimiter > '~' || strings.IndexByte("\"\r\n", l.Delimiter) >= 0:
		return fmt.Errorf("%q cannot be a delimiter", l.Delimiter)
	}
	return nil
}

// String returns the flag of import for a choice that a doubt offers, as it is typed in a shell.
func (l Layout) String() string {
	switch {
	case l.Header:
		return "--header"
	case l.NoHeader:
		return "--header=false"
	case l.HeaderLine > 0:
		return fmt.Sprint("--header-line ", l.HeaderLine)
	case l.LastWins:
		return "--last-wins"
	}
	delimiter := strings.Replace(string(l.Delimiter), "\t", "tab", 1)
	if l.TrimSpaces {
		delimiter += " "
	}
	return "--delimiter '" + delimiter + "'"
}

// with returns the layout after a choice that a doubt offers.
func (l Layout) with(choice Layout) Layout {
	l.Header = l.Header || choice.Header
	l.HeaderLine = cmp.Or(choice.HeaderLine, l.HeaderLine)
	l.Delimiter = cmp.Or(l.Delimiter, choice.Delimiter)
	l.TrimSpaces = l.TrimSpaces || choice.TrimSpaces
	l.LastWins = l.LastWins || choice.LastWins
	return l
}

// headerAt is the choice of a header on a line.
func headerAt(line int64) Layout { return Layout{HeaderLine: int(line)} }

// selectsPair reports whether both columns are selected.
func (l Layout) selectsPair() bool { return l.KeyColumn != "" && l.ValueColumn != "" }

// names returns the columns that are selected by name.
func (l Layout) names() []string {
	return slices.DeleteFunc([]string{l.KeyColumn, l.ValueColumn}, func(column string) bool {
		_, err := strconv.Atoi(column)
		return column == "" || err == nil
	})
}

// declaresHeader reports whether the table is known to have a header.
func (l Layout) declaresHeader() bool { return l.Header || l.HeaderLine > 0 || len(l.names()) > 0 }

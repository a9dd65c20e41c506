package client

import (
	"fmt"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/filekind"
)

// CSVLayout describes [CSV] input. With the zero value, the delimiter is detected from the first 20 rows.
//
// The first row is a header if it names the selected columns, by default "key" and "value", and titles above it are
// skipped. It is also a header if it has no digit, ":" or "/", while every key below it has one; the totals then name it
// in SkippedHeader. It is data if its key and the next are both numbers, both UUIDs, or share a prefix up to ":" or "/".
// Otherwise set Header or NoHeader.
//
// If a table can be read in two ways, or a column or a row would be lost, the import fails until a field of the layout
// settles it.
type CSVLayout struct {
	Header      bool   // the first row after any titles is a header, whatever its names
	NoHeader    bool   // every row is data
	HeaderLine  int    // line number of the header, from 1; earlier lines are skipped
	KeyColumn   string // a case-insensitive name, which implies Header, or a number from 1
	ValueColumn string // like KeyColumn; with only KeyColumn, a row of three or more named columns is stored whole, as JSON
	Delimiter   byte   // an ASCII character, such as ';' or '\t'
	TrimSpaces  bool   // spaces around a field are not part of it
	KeepSpaces  bool   // spaces are data even if every row has one after each delimiter, unless the header has too
	LastWins    bool   // a row may replace an earlier one that has the same key
}

// WithCSVLayout describes the input of an import of [CSV].
func WithCSVLayout(layout CSVLayout) Option { return func(s *Settings) { s.CSVLayout = layout } }

// selectRecords returns a converter to NDJSON, which needs no layout and can be split at any line. It returns nil if a node
// can read the input as it is. inParts says that the input will be divided between requests.
func selectRecords(format Format, input io.Reader, layout CSVLayout, inParts bool) *ingest.Selection {
	switch {
	case format.is(CSV):
		return ingest.SelectRows(charset.NewReader(&unpackedReader{input: input}), ingest.Layout(layout), ingest.Dialect{}, nil)
	case format.is(Text) && inParts: // Earlier lines decide whether a space or a tab ends a key.
		return ingest.SelectText(charset.NewReader(input))
	}
	return nil
}

// unpackedReader fails if its input starts like an archive.
type unpackedReader struct {
	input   io.Reader
	started bool
}

func (r *unpackedReader) Read(p []byte) (int, error) {
	n, err := r.input.Read(p)
	if r.started {
		return n, err
	}
	r.started = n > 0
	if what := filekind.Archive(p[:n]); what != "" {
		return 0, fmt.Errorf("%w: the input is %s; unpack it first", ErrMediaType, what)
	}
	return n, err
}

// layoutField returns the field of a CSVLayout that makes a choice about a table.
func layoutField(choice ingest.Layout) string {
	switch {
	case choice.Header:
		return "CSVLayout{Header: true}"
	case choice.NoHeader:
		return "CSVLayout{NoHeader: true}"
	case choice.HeaderLine > 0:
		return fmt.Sprintf("CSVLayout{HeaderLine: %d}", choice.HeaderLine)
	case choice.LastWins:
		return "CSVLayout{LastWins: true}"
	case choice.TrimSpaces:
		return fmt.Sprintf("CSVLayout{Delimiter: %q, TrimSpaces: true}", choice.Delimiter)
	case choice.KeepSpaces:
		return "CSVLayout{KeepSpaces: true}"
	}
	return fmt.Sprintf("CSVLayout{Delimiter: %q}", choice.Delimiter)
}

package client

import (
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// CSVLayout describes [CSV] input. With the zero value, the delimiter is detected from the
// first 20 rows, a row with the names "key" and "value" is the header, and titles above it are
// skipped. Without a header, each row must be a key and a value. If a table can be read in
// two ways, or a column would be dropped, the import fails until a field of the layout settles it.
type CSVLayout struct {
	Header      bool   // the first row after any titles is a header, whatever its names
	NoHeader    bool   // every row is data
	HeaderLine  int    // line number of the header, from 1; earlier lines are skipped
	KeyColumn   string // a case-insensitive name, which implies Header, or a number from 1
	ValueColumn string // like KeyColumn
	Delimiter   byte   // an ASCII character, such as ';' or '\t'
}

// WithCSVLayout sets the header, columns and delimiter for an import of [CSV].
func WithCSVLayout(layout CSVLayout) Option { return func(s *Settings) { s.CSVLayout = layout } }

// selectRecords returns a converter to NDJSON, which needs no layout and can be split at any line. It returns nil if a node
// can read the input as it is. inParts says that the input will be divided between requests.
func selectRecords(format Format, input io.Reader, layout CSVLayout, inParts bool) *ingest.Selection {
	switch {
	case format.is(CSV) && (inParts || layout != CSVLayout{}):
		return ingest.SelectRows(charset.NewReader(input), ingest.Layout(layout), ingest.Dialect{}, nil)
	case format.is(Text) && inParts: // Earlier lines decide whether a space or a tab ends a key.
		return ingest.SelectText(charset.NewReader(input))
	}
	return nil
}

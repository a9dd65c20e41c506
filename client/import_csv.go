package client

import (
	"bytes"
	"encoding/json"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// CSVLayout describes [CSV] input. With the zero value, the delimiter is detected from the
// first 20 rows, a row with the names "key" and "value" is the header, and titles above it are
// skipped. Without a header, each row must be a key and a value.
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

// maxRecord exceeds the largest key and value that a node can be configured to accept.
const maxRecord = 65 << 20

// csvConverter turns CSV into NDJSON, which needs no layout and can be split at any line.
// Blank lines keep each record on its original line number.
type csvConverter struct {
	lines    *ingest.Lines
	table    *ingest.Table
	progress *importProgress
	out      bytes.Buffer
	encoder  *json.Encoder // writes to out
	written  int64         // the number of lines written
	err      error
}

func newCSVConverter(input io.Reader, layout CSVLayout, progress *importProgress) *csvConverter {
	c := &csvConverter{lines: ingest.NewLines(charset.NewReader(input), nil, 2*maxRecord), progress: progress}
	c.table = ingest.NewTable(c.lines, ingest.Layout(layout), func(message string) { progress.relay(BulkLine{Warning: message}) })
	c.encoder = json.NewEncoder(&c.out)
	c.encoder.SetEscapeHTML(false)
	return c
}

// Read implements io.Reader.
func (c *csvConverter) Read(p []byte) (int, error) {
	for c.err == nil && (c.out.Len() == 0 || c.out.Len() < len(p) && c.lines.Ready()) {
		c.err = c.convertRow()
	}
	if c.out.Len() == 0 {
		return 0, c.err
	}
	return c.out.Read(p)
}

func (c *csvConverter) convertRow() error {
	row, err := c.table.Next()
	if err != nil && !ingest.IsBadLine(err) {
		return err
	}
	for c.written++; c.written < row.Line; c.written++ {
		c.out.WriteByte('\n')
	}
	if err != nil {
		c.progress.reject(row.Line, err)
		return c.out.WriteByte('\n')
	}
	return c.encoder.Encode(struct {
		Key   string `json:"key"`
		Value string `json:"value"`
	}{string(row.Key), string(row.Value)})
}

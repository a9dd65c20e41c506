package httpapi

import (
	"bytes"
	"errors"
	"io"
	"mime"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/node"
)

// parser reads the records of a bulk load.
type parser interface {
	// next sets rec to the next record, whose bytes are valid until next is
	// called again. The error is a bad line for a record that is not right, at
	// rec.Line; io.EOF at the end; or why the input could not be read.
	next(rec *node.Record) error
}

// newParser returns the parser of a media type, or an error that is answered
// with 415. room is asked for memory for long lines, and gets it back as a number below
// zero.
func (s *Server) newParser(contentType string, from io.Reader, room func(bytes int) error, warn func(string)) (parser, error) {
	mediaType, _, err := mime.ParseMediaType(contentType)
	if err != nil {
		mediaType = contentType
	}
	from = charset.NewReader(from)
	longest := s.limits.Key + s.limits.Value
	switch client.Format(mediaType) {
	case client.Text:
		return &textParser{lines: ingest.NewLines(from, room, longest+len(" \r\n")), limits: &s.limits}, nil
	case client.CSV:
		// Every byte may be a quote, which is written twice.
		lines := ingest.NewLines(from, room, 2*longest+len("\"\",\"\"\r\n"))
		return &csvParser{table: ingest.NewTable(lines, ingest.Layout{}, warn), limits: &s.limits}, nil
	case client.NDJSON:
		// Every byte may be an escape such as \u0000, and collections expand even more; 1,024 is for the rest.
		lines := ingest.NewLines(from, room, s.documentLimit(jsonvalue.Expansion*(longest+maxContentType)+1024))
		return &partsParser{jsonParser: &jsonParser{lines: lines, server: s, reserve: room}}, nil
	}
	return nil, &requestError{client.ErrMediaType,
		"want the Content-Type text/plain, text/csv or application/x-ndjson"}
}

// acceptRecord returns a bad line where a record's key or value is not within
// the limits. Otherwise it converts the key to its stored form.
func (l *Limits) acceptRecord(rec *node.Record, db namespace.ID) error {
	if err := l.checkKey(rec.Key); err != nil {
		return ingest.BadLine(err)
	}
	if len(rec.Value) > l.Value {
		return ingest.BadLine(tooLarge("value", int64(len(rec.Value)), l.Value))
	}
	rec.Key = db.Key(rec.Key)
	return nil
}

// csvParser reads the rows of a table.
type csvParser struct {
	table  *ingest.Table
	limits *Limits
}

func (p *csvParser) next(rec *node.Record) error {
	row, err := p.table.Next()
	rec.Line, rec.Key, rec.Value, rec.ContentType = row.Line, row.Key, row.Value, typeText
	if err != nil {
		return err
	}
	return p.limits.acceptRecord(rec, 0)
}

// textParser reads plain text: a line each, the key, a space, the
// value. The value may contain spaces, and be empty. A tab does as well, as spreadsheets
// write it.
type textParser struct {
	lines  *ingest.Lines
	limits *Limits
}

var errNoSpace = ingest.BadLine(errors.New("no space or tab between key and value"))

func (p *textParser) next(rec *node.Record) error {
	for {
		line, err := p.lines.Line()
		rec.Line = p.lines.Number()
		if err != nil {
			return err
		}
		if ingest.Blank(line) {
			continue
		}
		if err := ingest.CheckLine(line); err != nil {
			return err
		}
		key := line
		for _, separator := range []byte{' ', '\t'} {
			if end := bytes.IndexByte(key, separator); end >= 0 {
				key = key[:end]
			}
		}
		if len(key) == len(line) {
			return errNoSpace
		}
		rec.Key, rec.Value, rec.ContentType = key, line[len(key)+1:], typeText
		return p.limits.acceptRecord(rec, 0)
	}
}

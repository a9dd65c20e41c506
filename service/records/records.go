// Package records reads and writes the formats of imports and exports: plain text, CSV and NDJSON.
package records

import (
	"cmp"
	"errors"
	"io"
	"mime"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// Parser reads the records of an import, and checks them against a service's limits.
type Parser interface {
	// Next sets rec to the next record, whose bytes are valid until the next call. The error is an
	// ingest.BadLine for an invalid record at rec.Line, a doubt, io.EOF at the end, or that of the input.
	Next(rec *node.Record) error
}

// Options describes an import.
type Options struct {
	Format client.Format
	Layout client.CSVLayout
	// DB is the database for records that do not name one.
	DB namespace.ID
	// OnlyDB makes a record that names another database a doubt, and also records of which only some name DB.
	OnlyDB bool
	// Reserve takes memory for long lines, and releases it if called with a negative number. It may be nil.
	Reserve func(bytes int) error
	// TryReserve takes memory to find the repeated keys of a table, unless that is short. It may be nil.
	TryReserve func(bytes int) bool
	// ReportHeader is called by Next if it skips a first row that lacks the selected names. It may be nil.
	ReportHeader func(header string)
	// ID is set if the input is one of several requests of an import, and may start or end between the
	// parts of a collection.
	ID string
	// DryRun makes the Store of a large collection only check it.
	DryRun bool
	// CheckKind makes the first Next fail with client.ErrMediaType if text or CSV is really another kind of
	// file, such as an archive or YAML. It also makes text that may be misread a doubt.
	CheckKind bool
}

// NewParser returns a parser of input, or client.ErrMediaType.
func NewParser(s *service.Service, input io.Reader, opts Options) (Parser, error) {
	format, _, err := mime.ParseMediaType(string(opts.Format))
	if err != nil {
		format = string(opts.Format)
	}
	if opts.Reserve == nil {
		opts.Reserve = func(int) error { return nil }
	}
	lines := func(longest int) *ingest.Lines {
		return ingest.NewLines(charset.NewReader(input), opts.Reserve, longest)
	}
	switch longest := s.Key + s.Value; client.Format(format) {
	case client.Text:
		text := lines(longest + len(" \r\n"))
		return &kindChecker{Parser: &rowParser{ingest.NewText(text, !opts.CheckKind).Next, s, opts.DB}, lines: text, text: true, checked: !opts.CheckKind}, nil
	case client.CSV:
		// Every byte may be a quote, which is written twice.
		rows := lines(2*longest + len("\"\",\"\"\r\n"))
		table := ingest.NewTable(rows, ingest.Layout(opts.Layout), opts.TryReserve)
		if opts.ReportHeader != nil {
			table.ReportHeader = opts.ReportHeader
		}
		return &kindChecker{Parser: &rowParser{table.Next, s, opts.DB}, lines: rows, checked: !opts.CheckKind}, nil
	case client.NDJSON:
		// Every byte may be an escape such as \u0000, and collections expand even more; 1,024 is for the rest.
		longest = s.DocumentLimit(jsonvalue.Expansion*(longest+validate.MaxContentType) + 1024)
		objects := &jsonParser{lines: lines(longest), service: s, reserve: opts.Reserve, db: opts.DB, dry: opts.DryRun}
		if opts.OnlyDB {
			objects.onlyDB = &ingest.DatabaseCheck{Selected: int(opts.DB)}
		}
		return &partsParser{jsonParser: objects, id: opts.ID}, nil
	}
	return nil, validate.Errorf(client.ErrMediaType, "want the Content-Type text/plain, text/csv or application/x-ndjson; thunderdb import reads more formats")
}

// Read parses trusted input. It calls add for each valid record, whose bytes are valid only during the call,
// and reject for each invalid one. It stops at the first error of add or of the input.
func Read(s *service.Service, input io.Reader, opts Options, add func(node.Record) error, reject func(node.Failure)) error {
	parser, err := NewParser(s, input, opts)
	for rec := (node.Record{}); err == nil; {
		switch err = parser.Next(&rec); {
		case err == nil:
			rec.Version = kv.Version{}
			err = add(rec)
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, node.ErrNotReady):
			return err // the record is valid, so the input must not count as loaded
		case ingest.IsBadLine(err):
			reject(node.Failure{Line: rec.Line, Err: err})
			err = nil
		}
	}
	return err
}

// accept checks a record's key and value, and converts the key to its stored form.
func accept(rec *node.Record, s *service.Service, db namespace.ID) error {
	if err := cmp.Or(validate.Key(rec.Key, s.Key), validate.Value(rec.Value, s.MaxValue())); err != nil {
		return ingest.BadLine(err)
	}
	rec.Key = db.Key(rec.Key)
	return nil
}

// rowParser reads text or a table.
type rowParser struct {
	next    func() (ingest.Row, error)
	service *service.Service
	db      namespace.ID
}

func (p *rowParser) Next(rec *node.Record) error {
	row, err := p.next()
	rec.Line = row.Line
	rec.Key = row.Key
	rec.Value = row.Value
	rec.ContentType = service.TextType
	if row.IsJSON {
		rec.ContentType = "application/json"
	}
	if err != nil {
		return err
	}
	return accept(rec, p.service, p.db)
}

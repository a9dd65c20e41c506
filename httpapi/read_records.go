package httpapi

import (
	"errors"
	"io"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// RecordSource is input for [Server.ReadRecords].
type RecordSource struct {
	io.ReadCloser
	Format client.Format
	Layout client.CSVLayout // applies to CSV only
}

// ReadRecords parses trusted input with the formats and limits of POST /v1/bulk. It calls add for
// each valid record, whose bytes are valid only during the call, and reject for each invalid one.
// A large collection is a record with Store.
// warn receives remarks about the layout. It stops at the first error of add or of the input.
func (s *Server) ReadRecords(
	in RecordSource, add func(node.Record) error, reject func(node.Failure), warn func(string),
) error {
	unlimited := func(int) error { return nil }
	records, err := s.newParser(string(in.Format), in, unlimited, warn)
	if csv, ok := records.(*csvParser); ok {
		csv.table.SetLayout(ingest.Layout(in.Layout))
	}
	for rec := (node.Record{}); err == nil; {
		switch err = records.next(&rec); {
		case err == nil:
			rec.Version = kv.Version{}
			err = add(rec)
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, feature.ErrDisabled), errors.Is(err, node.ErrNotReady):
			return err // the record is valid, so the input must not count as loaded
		case ingest.IsBadLine(err):
			reject(node.Failure{Line: rec.Line, Err: err})
			err = nil
		}
	}
	return err
}

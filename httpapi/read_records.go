package httpapi

import (
	"io"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/service/records"
	"github.com/thunderdb/thunderdb/node"
)

// RecordSource is input for [Server.ReadRecords].
type RecordSource struct {
	io.ReadCloser
	Format client.Format
	Layout client.CSVLayout // applies to CSV only
}

// ReadRecords parses trusted input with the formats and limits of POST /v1/bulk. It calls add for each valid
// record, whose bytes are valid only during the call, and reject for each invalid one. A large collection is
// passed as one record with its Store function set. warn receives warnings about the layout. Parsing stops at the
// first error from add or from the input.
func (s *Server) ReadRecords(
	in RecordSource, add func(node.Record) error, reject func(node.Failure), warn func(string),
) error {
	return records.Read(s.service, in, records.Options{Format: in.Format, Layout: in.Layout, Warn: warn}, add, reject)
}

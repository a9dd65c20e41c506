package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// longestLine exceeds any line of NDJSON that a node accepts.
const longestLine = 6 * ingest.MaxRecordBytes

// keepToDatabase makes in stop before a record that contradicts --db. A file is first read to its end, through reopen, so
// that nothing is stored.
func (i *importer) keepToDatabase(ctx context.Context, in *input, reopen func() (*input, error)) error {
	db, isSelected := selectedDatabase(i.cmd)
	mayNameDatabases := in.format == client.NDJSON && in.selection == nil && in.converter == nil
	if !isSelected || !mayNameDatabases {
		return nil
	}
	checked := func(records io.Reader) io.Reader {
		check := ingest.DatabaseCheck{Selected: db}
		return ingest.CheckLines(ingest.NewLines(records, nil, longestLine), func(line []byte) error {
			if err := check.Add(line); err != nil {
				return fmt.Errorf("%s contradicts %s: %w", databaseSetting(i.cmd), in.name, err)
			}
			return ctx.Err()
		})
	}
	in.Reader = checked(in.Reader)
	if in.size < 0 {
		return nil
	}
	ahead, err := reopen()
	if err != nil {
		return err
	}
	if _, err = io.Copy(io.Discard, checked(ahead)); ingest.IsDoubt(err) {
		return errors.Join(fmt.Errorf("nothing was stored: %w", err), ahead.Close())
	}
	return errors.Join(ctx.Err(), ahead.Close()) // The import reports any other error, after the records before it.
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"

	"github.com/thunderdb/thunderdb/client"
)

// exportSource is the keys of an export. A node sends all databases, so one is selected here.
type exportSource struct {
	client    *client.Client
	prefix    string
	db        int
	oneDB     bool // only the keys of db are wanted
	hasFile   bool // --file is set
	hasFormat bool // --format is set
}

// records iterates over the records, and stops after an error.
func (s exportSource) records(ctx context.Context) iter.Seq2[client.Record, error] {
	return func(yield func(client.Record, error) bool) {
		for record, err := range s.client.Export(ctx, s.prefix) {
			skipped := err == nil && s.oneDB && record.DB != s.db
			if !skipped && !yield(record, err) {
				return
			}
		}
	}
}

// writeTo writes the records as NDJSON.
func (s exportSource) writeTo(ctx context.Context, out io.Writer) error {
	if s.oneDB {
		out = &databaseFilter{out: out, db: s.db}
	}
	return s.client.ExportTo(ctx, s.prefix, out)
}

// databaseFilter passes on the lines of an export that belong to one database, unchanged.
type databaseFilter struct {
	out  io.Writer
	db   int
	line []byte // the start of a line whose end has not arrived
}

// Write implements io.Writer.
func (f *databaseFilter) Write(p []byte) (int, error) {
	var kept []byte
	for piece := range bytes.Lines(p) {
		f.line = append(f.line, piece...)
		if piece[len(piece)-1] != '\n' {
			break
		}
		var record struct{ DB int }
		if err := json.Unmarshal(f.line, &record); err != nil {
			return 0, fmt.Errorf("decode record: %w", err)
		}
		if record.DB == f.db {
			kept = append(kept, f.line...)
		}
		f.line = f.line[:0]
	}
	if _, err := f.out.Write(kept); err != nil {
		return 0, err
	}
	return len(p), nil
}

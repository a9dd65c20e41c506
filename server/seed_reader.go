package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/records"
)

// seedReader parses a [Seed] for one call of [node.Node.LoadOnce].
type seedReader struct {
	ctx     context.Context
	seed    *Seed
	service *service.Service
	logger  hclog.Logger

	records, invalid int64 // check counts all records, and the invalid ones among them.
}

// check reads the whole seed, and reports all its invalid records.
func (r *seedReader) check() (int64, error) {
	var first node.Failure
	reject := func(f node.Failure) {
		if r.invalid == 0 {
			first = f
		}
		r.records++
		r.invalid++
		r.report(f)
	}
	count := func(record node.Record) error {
		if record.Store != nil {
			if err := record.Store(r.ctx, nil); err != nil {
				reject(node.Failure{Line: record.Line, Err: err})
				return nil
			}
		}
		r.records++
		return r.ctx.Err()
	}
	err := r.parse(true, count, reject)
	if err == nil && r.invalid > 0 {
		err = fmt.Errorf("%d of %d records are invalid; the first is in line %d: %w", r.invalid, r.records, first.Line, first.Err)
	}
	if err != nil && r.ctx.Err() == nil {
		err = datafile.Refusal{Reason: err}
	}
	return r.records, err
}

// read passes each record to add. A record can have become invalid since the check, if the file or a limit has changed.
func (r *seedReader) read(add func(node.Record) error) error {
	var rejected error
	reject := func(f node.Failure) { rejected = fmt.Errorf("line %d: %w", f.Line, f.Err) }
	err := r.parse(false, add, reject)
	return errors.Join(err, rejected)
}

func (r *seedReader) parse(onlyChecks bool, add func(node.Record) error, reject func(node.Failure)) error {
	in, err := r.seed.Open()
	if err != nil {
		return err
	}
	opts := records.Options{Format: in.Format, Layout: in.Layout, DryRun: onlyChecks}
	if !onlyChecks { // The check has already looked for repeated keys.
		opts.Layout.LastWins = true
		opts.ReportHeader = func(header string) { r.logger.Info("skipping the header of the table", "row", header) }
	}
	err = records.Read(r.service, in, opts, add, reject)
	return errors.Join(err, in.Close())
}

func (r *seedReader) report(f node.Failure) {
	r.service.Sizes.Note("data", f.Err)
	if r.seed.Report != nil && r.ctx.Err() == nil {
		r.seed.Report(f.Line, f.Err)
	}
}

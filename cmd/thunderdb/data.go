package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/shellword"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/base/tempfile"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/filekind"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/server"
)

// initialData holds the flags --data and --data-header.
type initialData struct {
	path   string
	layout client.CSVLayout
}

// maxLoggedRecords keeps an outage or a full store from logging every record of a file.
const maxLoggedRecords = 100

// startLoad returns once the node knows that it has a file, so that it cannot serve without it. The function that it
// returns waits for the end of the load. If that fails, stop is called.
func startLoad(ctx context.Context, s *server.Server, data initialData, logger hclog.Logger, stop func()) (wait func() error) {
	source := dataSource{initialData: data}
	announced := make(chan struct{})
	announce := sync.OnceFunc(func() { close(announced) })
	var failures atomic.Int64
	seed := server.Seed{
		Open: func() (server.Records, error) {
			announce()
			return source.records(ctx)
		},
		Report: func(line int64, err error) {
			if failures.Add(1) <= maxLoggedRecords {
				logger.Warn("not stored", "line", line, "error", shorten.Error(err))
			}
		},
	}
	if absolute, err := filepath.Abs(data.path); err == nil && !isPipe(data.path) {
		ctx = datafile.WithPath(ctx, shellword.Quote(absolute))
	}
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		defer source.close()
		totals, err := s.LoadOnce(ctx, seed)
		if ctx.Err() != nil || errors.Is(err, server.ErrEnded) {
			return // The node is shutting down, and has logged why.
		}
		switch {
		case err != nil:
			ended <- data.explain(err)
			stop()
		case totals.Skipped:
			logger.Info("skipping the file, because the cluster has already loaded its initial data, or was created without any", "file", data.path)
		default:
			logger.Info("loaded", "file", data.path, "read", totals.Read, "stored", totals.Stored)
		}
	}()
	<-announced
	return func() error { return <-ended }
}

// explain adds the remedy to the error of a load. It is a usage error if a restart would not help.
func (d initialData) explain(err error) error {
	_, isRefused := errors.AsType[datafile.Refusal](err)
	switch {
	case isRefused:
		return usageError{fmt.Errorf("--data %s: %w", d.path, withDataAdvice(err))}
	case errors.Is(err, datafile.ErrLate):
		return usageError{fmt.Errorf("--data %s: %w; start this node without --data, and add the keys with `%s`, which replaces existing ones",
			d.path, err, d.importCommand())}
	}
	return fmt.Errorf("--data %s: %w; fix the cause, and start the node again to repeat the load", d.path, err)
}

func (d initialData) importCommand() string {
	command := "thunderdb import " + shellword.Quote(d.path)
	if isPipe(d.path) {
		command = "thunderdb import -"
	}
	if d.layout != (client.CSVLayout{}) {
		command += " " + ingest.Layout(d.layout).String()
	}
	return command
}

// dataSource opens the --data file several times, even if it is a pipe. It reads a pipe only once it is opened, so that the
// node can announce its file first.
type dataSource struct {
	initialData
	spooled *os.File // the copy of a pipe, or nil
	opened  bool
}

// records opens the file for a pass of the load. The first pass only computes the file's checksum, and refuses no doubt:
// a cluster that has loaded the file with an earlier release must still recognize it.
func (d *dataSource) records(ctx context.Context) (server.Records, error) {
	in, err := d.open(ctx)
	if err != nil {
		return server.Records{}, err
	}
	d.applyHeaderToTabs(in)
	switch {
	case in.format == formatRDB:
		err = errors.New("--data does not read RDB files; use thunderdb import")
	case d.contradictsHeader(in):
		err = errors.New("--data-header applies only to a table; remove it, or give the file a name that ends in .csv or .tsv")
	case d.opened && in.kind == filekind.TSV && in.isAssumedText:
		err = errors.New("it may be text, or a table with tabs; pass --data-header if it has a header, or --data-header=false to store each line as it is")
	case d.opened:
		err = in.refuseDoubts(consent{})
	case in.kind == filekind.TSV: // Its ID has the format that its name implies.
		in.format = client.Text
	case in.isTableWithCR: // The checksum is that of lines that end in LF.
		in.Reader = ingest.ConvertCR(bufio.NewReader(in.Reader))
	}
	d.opened = true
	if err != nil {
		return server.Records{}, errors.Join(err, in.Close())
	}
	layout := d.layout
	layout.Delimiter = in.delimiter
	return server.Records{ReadCloser: in, Format: in.format, Layout: layout}, nil
}

// applyHeaderToTabs lets --data-header settle a file with tabs whose name gives no format. Without a header, it is text.
func (d *dataSource) applyHeaderToTabs(in *input) {
	switch {
	case in.kind != filekind.TSV:
	case d.layout.Header:
		in.format = client.CSV
		in.isAssumedText = false
	case d.layout.NoHeader:
		in.format = client.Text
		in.isAssumedText = true
		in.kind = nil
	}
}

// contradictsHeader reports whether --data-header is set for a file to which it cannot apply.
func (d *dataSource) contradictsHeader(in *input) bool {
	isHeaderlessText := in.format == client.Text && d.layout.NoHeader
	return d.layout != client.CSVLayout{} && in.format != client.CSV && !isHeaderlessText && len(in.peek()) > 0
}

// dataFlag returns the flag that makes a choice about a table, which is that of import if --data has none.
func dataFlag(choice ingest.Layout) string {
	switch {
	case choice.Header:
		return "--data-header"
	case choice.NoHeader:
		return "--data-header=false"
	}
	return choice.String() + " (a flag of thunderdb import)"
}

// withDataAdvice corrects an error that names flags of import, which --data lacks.
func withDataAdvice(err error) error {
	if reworded := ingest.Reword(err, dataFlag); reworded != nil {
		return fmt.Errorf("%w; or correct the file", reworded)
	}
	_, isUsage := errors.AsType[usageError](err)
	_, isAdvice := errors.AsType[*importAdvice](err)
	if !isUsage && !isAdvice && !ingest.IsDoubt(err) {
		return err
	}
	return fmt.Errorf("%w; those are flags of thunderdb import, so use that, or convert the file to NDJSON records", err)
}

func (d *dataSource) open(ctx context.Context) (_ *input, err error) {
	if d.spooled == nil && !isPipe(d.path) {
		return openInput(d.path, "", jsonSelection{}, nil)
	}
	if d.spooled == nil {
		if d.spooled, err = spool(ctx, d.path); err != nil {
			return nil, err
		}
	}
	in := &input{size: -1, unit: "line"}
	return in.open(d.path, "", io.NewSectionReader(d.spooled, 0, math.MaxInt64))
}

func (d *dataSource) close() {
	if d.spooled != nil {
		_ = d.spooled.Close() // Nothing needs it any more.
	}
}

// isPipe reports whether a path exists, and is not a regular file.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// spool copies a pipe to a temporary file, because the --data file is read more than once.
func spool(ctx context.Context, path string) (*os.File, error) {
	to, err := tempfile.Create(os.TempDir())
	if err != nil {
		return nil, fmt.Errorf("buffer the pipe: %w; set TMPDIR to a writable directory", err)
	}
	copied := make(chan error, 1)
	go func() { // It is abandoned at shutdown, because nothing interrupts the opening of a pipe without a writer.
		from, err := os.Open(path)
		if err == nil {
			_, err = io.Copy(to, from)
			err = errors.Join(err, from.Close())
		}
		copied <- err
	}()
	select {
	case err = <-copied:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return nil, errors.Join(err, to.Close())
	}
	return to, nil
}

// connectOwn returns a client of a node in this process.
func connectOwn(s *server.Server, cfg *server.Config) (*client.Client, error) {
	var opts client.Options
	if cfg.Token != "" {
		opts.Token = auth.ProcessToken()
	}
	config, err := clientTLS(tlsconn.CertFiles{CA: cfg.TLS.CA, Cert: cfg.TLS.Cert, Key: cfg.TLS.Key})
	if err != nil {
		return nil, err
	}
	opts.TLS = config
	if opts.TLS != nil {
		opts.TLS.ServerName = tlsconn.NodeName // Every node certificate has this name, whatever the listen address.
	}
	opts.HTTP = nodehttp.Direct(opts.TLS)
	return opts.New(s.HTTPAddr())
}

package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/server"
)

// load imports the file of --data unless the cluster has its initial data. Errors are logged and shown by
// status, and the node keeps serving.
func load(ctx context.Context, s *server.Server, cfg *server.Config, path string) {
	logger := cfg.Logger.Named("data")
	totals, err := loadFile(ctx, s, path, logger)
	switch {
	case ctx.Err() != nil, errors.Is(err, server.ErrEnded):
		return // the node is shutting down, and has logged why
	case err != nil:
		logger.Error("load failed", "file", path, "stored", totals.Stored, "error", shorten.Error(err))
	case totals.Skipped:
		logger.Info("skipping the file, because the cluster has already loaded its initial data", "file", path)
	default:
		logger.Info("loaded", "file", path, "read", totals.Read, "stored", totals.Stored, "failed", totals.Failed)
	}
}

func loadFile(ctx context.Context, s *server.Server, path string, logger hclog.Logger) (server.SeedResult, error) {
	source := dataSource{path: path}
	defer source.close()
	if absolute, err := filepath.Abs(path); err == nil && !isPipe(path) {
		ctx = datafile.WithPath(ctx, shellQuote(absolute))
	}
	report := func(line int64, err error) { logger.Warn("not stored", "line", line, "error", shorten.Error(err)) }
	return s.LoadOnce(ctx, server.Seed{Report: report, Open: func() (server.Records, error) { return source.records(ctx) }})
}

// dataSource opens the --data file several times, even if it is a pipe. It reads a pipe only once it is opened, so that the
// node can announce its file first.
type dataSource struct {
	path    string
	spooled string // the copy of a pipe, or ""
	opened  bool
}

// records opens the file for a pass of the load. The first pass only computes the file's checksum, and refuses no doubt:
// a cluster that has loaded the file with an earlier release must still recognize it.
func (d *dataSource) records(ctx context.Context) (server.Records, error) {
	in, err := d.open(ctx)
	if err != nil {
		return server.Records{}, withDataAdvice(err)
	}
	switch {
	case in.format == formatRDB:
		err = errors.New("--data does not read RDB files; use thunderdb import")
	case d.opened:
		err = in.refuseDoubts(consent{})
	case in.isTableWithCR: // The checksum is that of lines that end in LF.
		in.Reader = ingest.ConvertCR(bufio.NewReader(in.Reader))
	}
	d.opened = true
	if err != nil {
		return server.Records{}, errors.Join(withDataAdvice(err), in.Close())
	}
	return server.Records{ReadCloser: in, Format: in.format, Layout: client.CSVLayout{Delimiter: in.delimiter}}, nil
}

// withDataAdvice adds to an error that names flags of import that --data lacks them.
func withDataAdvice(err error) error {
	_, isUsage := errors.AsType[usageError](err)
	_, isAdvice := errors.AsType[*importAdvice](err)
	if !isUsage && !isAdvice && !ingest.IsDoubt(err) {
		return err
	}
	return fmt.Errorf("%w; those are flags of thunderdb import, so use that, or convert the file to NDJSON records", err)
}

func (d *dataSource) open(ctx context.Context) (*input, error) {
	if d.spooled == "" && isPipe(d.path) {
		spooled, err := spool(ctx, d.path)
		if err != nil {
			return nil, err
		}
		d.spooled = spooled
	}
	return openInput(cmp.Or(d.spooled, d.path), "", jsonSelection{}, nil)
}

func (d *dataSource) close() {
	if d.spooled != "" {
		_ = os.Remove(d.spooled)
	}
}

// isPipe reports whether a path exists, and is not a regular file.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// spool copies a pipe to a temporary file with the same extension, because the --data file is read more than
// once.
func spool(ctx context.Context, path string) (string, error) {
	from, err := os.Open(path)
	if err != nil {
		return "", err
	}
	closePipe := func() { _ = from.Close() }
	defer closePipe()
	defer context.AfterFunc(ctx, closePipe)()
	to, err := os.CreateTemp("", "thunderdb-*-"+filepath.Base(path))
	if err != nil {
		return "", fmt.Errorf("buffer the pipe: %w; set TMPDIR to a writable directory", err)
	}
	_, err = io.Copy(to, from)
	if err = errors.Join(err, to.Close()); err != nil {
		return "", errors.Join(err, os.Remove(to.Name()))
	}
	return to.Name(), nil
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

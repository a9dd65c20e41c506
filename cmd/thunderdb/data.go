package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/seedid"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/internal/wiring"
	"github.com/thunderdb/thunderdb/server"
)

// load imports the file of --data unless the cluster has done so before. Errors are logged, and
// the node keeps serving.
func load(ctx context.Context, s *server.Server, cfg *server.Config, path string) {
	logger := cfg.Logger.Named("data")
	totals, err := loadFile(ctx, s, path, logger)
	switch {
	case ctx.Err() != nil, errors.Is(err, server.ErrEnded):
		return // the node is shutting down, and has logged why
	case err != nil:
		logger.Error("load failed", "file", path, "stored", totals.Stored, "error", err)
	case totals.Skipped:
		logger.Info("skipping a file that the cluster has already loaded; thunderdb import would load it again", "file", path)
	default:
		logger.Info("loaded", "file", path, "read", totals.Read, "stored", totals.Stored, "failed", totals.Failed)
	}
}

func loadFile(ctx context.Context, s *server.Server, path string, logger hclog.Logger) (server.SeedResult, error) {
	info, err := os.Stat(path)
	if err != nil {
		return server.SeedResult{}, err
	}
	if !info.Mode().IsRegular() {
		if path, err = spool(ctx, path); err != nil {
			return server.SeedResult{}, err
		}
		defer func() { _ = os.Remove(path) }()
	}
	ids, err := seedid.Of(path)
	if err != nil {
		return server.SeedResult{}, err
	}
	ctx = wiring.WithSeedAliases(ctx, ids)
	report := func(line int64, err error) { logger.Warn("not stored", "line", line, "error", err) }
	var first *input // The checksum pass reads this input completely, so it has all warnings.
	result, err := s.LoadOnce(ctx, server.Seed{Modified: info.ModTime(), Report: report, Open: func() (server.Records, error) {
		in, err := openInput(path, "", jsonSelection{}, nil)
		if _, needsFlag := errors.AsType[usageError](err); needsFlag {
			err = fmt.Errorf("%w (--format is a flag of thunderdb import)", err)
		}
		if err != nil {
			return server.Records{}, err
		}
		if in.format == formatRDB {
			return server.Records{}, errors.Join(errors.New("--data does not read RDB files; use thunderdb import"), in.Close())
		}
		if first == nil {
			first = in
		}
		return server.Records{ReadCloser: in, Format: in.format, Layout: client.CSVLayout{Delimiter: in.delimiter}}, nil
	}})
	if err == nil && !result.Skipped {
		for _, warning := range first.warnings() {
			logger.Warn("check the imported data", "warning", warning)
		}
	}
	return result, err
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
	var err error
	if cfg.Token != "" {
		opts.Token = auth.ProcessToken()
	}
	if opts.TLS, err = clientTLS(tlsconn.CertFiles{CA: cfg.TLS.CA, Cert: cfg.TLS.Cert, Key: cfg.TLS.Key}); err != nil {
		return nil, err
	}
	if opts.TLS != nil {
		opts.TLS.ServerName = tlsconn.NodeName // Every node certificate has this name, whatever the listen address.
	}
	opts.HTTP = nodehttp.Direct(opts.TLS)
	return opts.New(s.HTTPAddr())
}

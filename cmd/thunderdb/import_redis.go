package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/migrate"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

// formatRDB is the format of an input that package migrate converts. No node accepts it.
const formatRDB client.Format = "application/x-redis-rdb"

// addSourceTLSFlags defines the flags for a rediss:// source.
func addSourceTLSFlags(f *pflag.FlagSet) *tlsconn.CertFiles {
	var files tlsconn.CertFiles
	f.StringVar(&files.CA, "source-ca", "", "`FILE` of the CA certificates of a rediss:// source (default: the system's)")
	f.StringVar(&files.Cert, "source-cert", "", "`FILE` of a client certificate for a rediss:// source")
	f.StringVar(&files.Key, "source-key", "", "`FILE` of the private key of --source-cert")
	return &files
}

var errSourceTLS = usageError{errors.New("--source-ca, --source-cert and --source-key apply only to a rediss:// source")}

func parseRedisSource(url string, files tlsconn.CertFiles) (*migrate.Redis, error) {
	source, err := migrate.ParseURL(url)
	switch {
	case err != nil:
		return nil, usageError{err}
	case source.TLS == nil && files != (tlsconn.CertFiles{}):
		return nil, errSourceTLS
	case (files.Cert == "") != (files.Key == ""):
		return nil, usageError{errors.New("--source-cert and --source-key must be given together")}
	}
	source.Password = cmp.Or(source.Password, os.Getenv("REDISCLI_AUTH"))
	if files.CA != "" {
		if source.TLS.RootCAs, err = files.ReadCA(); err != nil {
			return nil, fmt.Errorf("--source-ca: %w", err)
		}
	}
	if files.Cert != "" {
		pair, err := files.ReadPair()
		if err != nil {
			return nil, fmt.Errorf("--source-cert and --source-key: %w", err)
		}
		source.TLS.Certificates = append(source.TLS.Certificates, pair)
	}
	return source, nil
}

// keepDatabases refuses --db and THUNDERDB_DB for a source in which every key has a database.
func (i *importer) keepDatabases() error {
	if _, isSelected := selectedDatabase(i.cmd); isSelected {
		return usageError{fmt.Errorf("the keys of a Redis server or snapshot keep their databases; remove %s", databaseSetting(i.cmd))}
	}
	return nil
}

// fromRedis imports, follows or verifies the keys of a running server.
func (i *importer) fromRedis(ctx context.Context, source *migrate.Redis) error {
	if err := i.keepDatabases(); err != nil {
		return err
	}
	source.AllowIncomplete = i.allowIncomplete
	if i.follow {
		return i.followRedis(ctx, source)
	}
	if i.verify {
		return i.verifyRedis(ctx, source, i.client)
	}
	inventory, err := source.Inventory(ctx)
	if err != nil {
		return err
	}
	return i.migrate(ctx, inventory.Each, cmp.Or(inventory.Keys, -1), func(t migrate.Totals) int64 {
		return min(t.Stored+t.Failed+t.Expired, inventory.Keys)
	})
}

// fromRDB imports a snapshot. Unless that can be read only once, it is verified before anything is stored.
func (i *importer) fromRDB(ctx context.Context, name string, in *input) error {
	if err := i.keepDatabases(); err != nil {
		return err
	}
	if in.size >= 0 && !i.dryRun {
		if err := i.verifyRDB(ctx, name); err != nil {
			return fmt.Errorf("nothing was imported: read %s: %w", name, err)
		}
	}
	source := func(ctx context.Context, visit func(*rdb.Item) error) error {
		if err := i.snapshot(in)(ctx, visit); err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
		return nil
	}
	return i.migrate(ctx, source, in.size, func(migrate.Totals) int64 { return in.read.Load() })
}

func (i *importer) snapshot(in *input) migrate.Source {
	return migrate.File(in, migrate.FileOptions{SkipUnsupported: i.live.SkipUnsupported, AllowIncomplete: i.allowIncomplete})
}

func (i *importer) verifyRDB(ctx context.Context, name string) error {
	in, err := openInput(name, "rdb", jsonSelection{}, nil)
	if err != nil {
		return err
	}
	bar := newProgress(i.stderr, in.size)
	defer bar.finish()
	keys := int64(0)
	err = i.snapshot(in)(ctx, func(*rdb.Item) error {
		keys++
		bar.update(in.read.Load(), keys, 0)
		return nil
	})
	return errors.Join(err, in.Close())
}

// migrate imports a source, and shows how much of size is done.
func (i *importer) migrate(ctx context.Context, source migrate.Source, size int64, done func(migrate.Totals) int64) error {
	bar := newProgress(i.stderr, size)
	observer := migrate.Observer{
		Message:  bar.message,
		Progress: func(t migrate.Totals) { bar.update(done(t), t.Stored, t.Failed) },
	}
	if i.live.SkipUnsupported {
		observer.Skipped = func(line string) { bar.message(notCopied + line) }
	}
	totals, err := migrate.Import(ctx, i.client, source, observer, i.options()...)
	bar.finish()
	if totals.Expired > 0 {
		bar.message(fmt.Sprintf("%d skipped as expired or deleted", totals.Expired))
	}
	return i.report(client.BulkLine{Read: totals.Read, Stored: totals.Stored, Failed: totals.Failed}, err)
}

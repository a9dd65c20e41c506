package backup

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// Mode says how a backup is restored.
type Mode int

const (
	// Missing restores only the keys that do not exist in the cluster, and gives them new versions.
	Missing Mode = iota
	// Overwrite restores all keys, replacing any current values, and gives them new versions.
	Overwrite
	// KeepVersions restores only missing keys, with their original versions; see [client.KeepVersions]. The
	// cluster's next backup is then a full one.
	KeepVersions
)

// Restore writes the keys that start with prefix to a cluster, with their content types and expiry times, and
// returns the totals. It omits expired keys, and never deletes a key. Keys skipped because they already exist
// count as Existing.
//
// Failed records are counted and passed to report as in [client.Client.Import], with the key at the start of the
// error. The backup's invalid records are reported last, in the same way.
//
// The backup of another cluster is refused with [ErrInitialData] if it would be mixed with initial data.
//
// Restore calls Check unless that has succeeded before. After an error Restore may be called again.
func (b *Backup) Restore(
	ctx context.Context, db *client.Client, prefix string, mode Mode, report func(client.BulkLine),
) (client.BulkLine, error) {
	var opts []client.Option
	if mode != Overwrite {
		opts = append(opts, client.IfNoneMatch("*"))
	}
	if mode == KeepVersions {
		opts = append(opts, client.KeepVersions())
	}
	totals, invalid, err := b.send(ctx, db, prefix, mode, report, opts...)
	for _, text := range invalid {
		totals.Read++
		totals.Failed++
		if report != nil {
			report(client.BulkLine{Line: totals.Read, Error: text})
		}
	}
	if err != nil {
		return totals, fmt.Errorf("restore backup %s: %w", b.Name, err)
	}
	return totals, nil
}

// DryRun reports the records that the cluster would reject in a [Backup.Restore], such as values above
// its limit, and stores nothing: see [client.ImportDryRun]. It skips the invalid records that Check counts.
func (b *Backup) DryRun(ctx context.Context, db *client.Client, prefix string, report func(client.BulkLine)) (client.BulkLine, error) {
	totals, _, err := b.send(ctx, db, prefix, Overwrite, report, client.ImportDryRun())
	if err != nil {
		return totals, fmt.Errorf("check backup %s against the cluster: %w", b.Name, err)
	}
	return totals, nil
}

// send imports the valid records of the keys with a prefix, and returns the errors of the invalid ones.
func (b *Backup) send(
	ctx context.Context, db *client.Client, prefix string, mode Mode, report func(client.BulkLine), opts ...client.Option,
) (totals client.BulkLine, invalid []string, err error) {
	if db.DB() != 0 { // It would receive the keys of database 0.
		return totals, nil, fmt.Errorf("%w: a restore needs a client without Options.DB; select a database with OnlyDatabase", client.ErrBadRequest)
	}
	kind, err := b.checkInitialData(ctx, db, prefix, mode)
	if err != nil {
		return totals, nil, err
	}
	if b.surveyed() == nil {
		if _, err := b.Check(ctx, prefix); err != nil {
			return totals, nil, err
		}
	}
	var sent sentKeys
	produce := func(to *importWriter) error {
		_, err := b.values(ctx, prefix, b.surveyed(), func(r *record, expired bool) error {
			if r.invalid != nil {
				invalid = append(invalid, r.invalid.Error())
			}
			if expired || r.invalid != nil {
				return nil
			}
			sent.add(r)
			return to.writeLine(r.line)
		})
		return err
	}
	out, in := io.Pipe()
	var reading sync.WaitGroup
	reading.Go(func() {
		_ = in.CloseWithError(writeImport(ctx, in, produce)) // never fails
	})
	restoring := backupproto.With(ctx, &backupproto.Exchange{Restore: kind})
	totals, err = db.Import(restoring, client.NDJSON, out, func(event client.BulkLine) {
		if report != nil {
			report(sent.name(event))
		}
	}, opts...)
	_ = out.Close() // never fails
	reading.Wait()
	return totals, invalid, err
}

// sentKeys relates the lines of an import to their keys. It is safe for concurrent use.
type sentKeys struct {
	mu  sync.Mutex // guards log
	log ingest.KeyLog
}

func (s *sentKeys) add(r *record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := []byte(r.key)
	s.log.Add(int(namespace.Of(stored)), namespace.ClientKey(stored), r.part > 1)
}

// name puts the key before the error of a rejected record.
func (s *sentKeys) name(event client.BulkLine) client.BulkLine {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key, found := s.log.Find(event.Line); found {
		event.Error = key.String() + ": " + event.Error
	}
	return event
}

package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// Content holds the counts of records that [Backup.Check] found under a key prefix.
type Content struct {
	Records int64 // live keys
	Expired int64 // keys that have expired since the backup
	Invalid int64 // records that cannot be restored; those without a readable key count for every prefix
}

// OnlyDatabase returns a view of the backup whose Check, Restore and DryRun skip the keys of other databases.
func (b *Backup) OnlyDatabase(db int) *Backup {
	return &Backup{
		Name: b.Name, Manifest: b.Manifest, Fault: b.Fault, Invalid: b.Invalid, Fallback: b.Fallback,
		target: b.target, onlyDB: &db, after: b.after, understood: b.understood, denied: b.denied, resumed: b.resumed,
	}
}

// Check reads the backup and all its base backups, and counts the keys that start with prefix. It returns
// [ErrDamaged] if a file is corrupted.
func (b *Backup) Check(ctx context.Context, prefix string) (Content, error) {
	known := b.surveyed()
	for {
		var found Content
		finish := progress.Of(ctx).Start(stepVerify, 0, known.passes()*sizeOf(b.chain()))
		odd, err := b.values(ctx, prefix, known, func(r *record, expired bool) error {
			switch {
			case r.invalid != nil:
				found.Invalid++
			case r.more: // a collection counts once
			case expired:
				found.Expired++
			default:
				found.Records++
			}
			return nil
		})
		finish()
		if err != nil {
			return found, err
		}
		b.irregular.Store(odd)
		if known != nil || len(odd.keys) == 0 {
			return found, nil
		}
		known = odd
	}
}

// values reads the backup's chain, and calls visit for each record under prefix, except deletions and the backup
// lease. See read for known and the result.
func (b *Backup) values(ctx context.Context, prefix string, known *irregular, visit func(r *record, expired bool) error) (*irregular, error) {
	now := time.Now()
	return b.read(ctx, known, func(r *record) error {
		if r.invalid != nil && r.key == "" {
			return visit(r, false)
		}
		db, key := namespace.Split([]byte(r.key))
		if b.onlyDB != nil && int(db) != *b.onlyDB {
			return nil
		}
		if r.deleted || r.key == LeaseKey || !bytes.HasPrefix(key, []byte(prefix)) {
			return nil
		}
		return visit(r, !r.expires.IsZero() && !r.expires.After(now))
	})
}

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
	totals, invalid, err := b.send(ctx, db, prefix, report, opts...)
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
	totals, _, err := b.send(ctx, db, prefix, report, client.ImportDryRun())
	if err != nil {
		return totals, fmt.Errorf("check backup %s against the cluster: %w", b.Name, err)
	}
	return totals, nil
}

// send imports the valid records of the keys with a prefix, and returns the errors of the invalid ones.
func (b *Backup) send(
	ctx context.Context, db *client.Client, prefix string, report func(client.BulkLine), opts ...client.Option,
) (totals client.BulkLine, invalid []string, err error) {
	if db.DB() != 0 { // It would receive the keys of database 0.
		return totals, nil, fmt.Errorf("%w: a restore needs a client without Options.DB; select a database with OnlyDatabase", client.ErrBadRequest)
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
	totals, err = db.Import(ctx, client.NDJSON, out, func(event client.BulkLine) {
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

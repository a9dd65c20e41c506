package backup

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/namespace"
)

// Content is what a backup has of the keys with a prefix.
type Content struct {
	Records int64 // keys with a value
	Expired int64 // and those whose value has expired since
}

// Check reads the whole backup, with those that it consists of, and says what it has of the keys
// with a prefix. The error is ErrDamaged where it is not as it was written.
func (b *Backup) Check(ctx context.Context, prefix string) (Content, error) {
	var found Content
	err := b.values(ctx, prefix, func(r *record, expired bool) error {
		switch {
		case r.more: // a collection counts once
		case expired:
			found.Expired++
		default:
			found.Records++
		}
		return nil
	})
	return found, err
}

// values calls visit for each value of a key with a prefix. The lease is none of them: it is about
// who made the backup.
func (b *Backup) values(ctx context.Context, prefix string, visit func(r *record, expired bool) error) error {
	now := time.Now()
	return b.read(ctx, func(r *record) error {
		if r.deleted || r.key == LeaseKey || !bytes.HasPrefix(namespace.ClientKey([]byte(r.key)), []byte(prefix)) {
			return nil
		}
		return visit(r, !r.expires.IsZero() && !r.expires.After(now))
	})
}

// Mode says how a backup is restored.
type Mode int

const (
	// Missing stores values as new writes, and leaves keys alone that have a value by now.
	Missing Mode = iota
	// Overwrite stores all values as new writes.
	Overwrite
	// KeepVersions is Missing, but values keep their versions: see [client.KeepVersions]. The next
	// backup of the cluster has to be a whole one.
	KeepVersions
)

// Restore stores the values of the keys with a prefix in a cluster, with their content types and
// expiry, and returns the totals. What has expired since is left out. Keys that are left alone are
// counted as Existing; no key is ever deleted. Records that fail are counted and reported as
// [client.Client.Import] does.
//
// Call Check before: what is damaged is found under way here, when some is restored. After an error
// Restore may be called again.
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
	out, in := io.Pipe()
	var reading sync.WaitGroup
	reading.Go(func() {
		to := bufio.NewWriterSize(in, 256<<10)
		err := b.values(ctx, prefix, func(r *record, expired bool) error {
			if expired {
				return nil
			}
			_, _ = to.Write(r.line) // its error comes again
			return to.WriteByte('\n')
		})
		if err == nil {
			err = to.Flush()
		}
		_ = in.CloseWithError(err) // never fails
	})
	totals, err := db.Import(ctx, client.NDJSON, out, report, opts...)
	_ = out.Close() // never fails
	reading.Wait()
	if err != nil {
		return totals, fmt.Errorf("restore backup %s: %w", b.Name, err)
	}
	return totals, nil
}

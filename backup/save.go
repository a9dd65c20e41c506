package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/base/warning"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
)

// These are the steps that are reported as progress.
const (
	stepFull    = "exporting all keys"
	stepChanges = "exporting changes"
	stepVerify  = "verifying"
	stepAdopt   = "taking over an interrupted backup"
	stepWait    = "interrupted, retrying"
)

// Save backs up a cluster. The backup is incremental if the cluster has a recent chain at the
// target in which no damage is known or found, and has not been rolled back since. Otherwise, or if whole is set, it is a full
// backup. Unless whole is set, Save refuses a target that holds only other clusters' backups, or backups that
// this user is not permitted to read.
//
// Save reads a chain of up to 32 MiB entirely. Of a larger one in a target from [Open], it checks the
// sizes of all files, and each file's checksum once in 24 hours.
//
// Unless whole is set, a large full backup resumes after an interruption, also in a later call. The
// result is then the incremental backup that completes it: see [Backup.Resumed].
func Save(ctx context.Context, db *client.Client, to Target, whole bool) (*Backup, error) {
	s, err := newSaver(ctx, db, to)
	if err != nil {
		return nil, err
	}
	if whole {
		return s.saveFull(ctx, nil, true)
	}
	known, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	return s.saveNext(ctx, known)
}

// saver takes one backup.
type saver struct {
	db   *client.Client
	to   Target
	ring *client.Ring

	// smallChain is the size up to which a chain is read entirely.
	smallChain int64
	// found is damage that may have no mark.
	found finding

	// The rest differs only in tests.
	fileSize int
	// checkpointFiles is the least number of files between two checkpoints.
	checkpointFiles int
	// An interrupted backup is tried after each pause, until it has made no progress for patience.
	pause, patience time.Duration
}

func newSaver(ctx context.Context, db *client.Client, to Target) (*saver, error) {
	ring, err := db.Ring(ctx)
	if err != nil {
		return nil, err
	}
	return &saver{
		db: db, to: to, ring: ring,
		fileSize: fileSize, smallChain: smallChain, checkpointFiles: 32, pause: 2 * time.Second, patience: 5 * time.Minute,
	}, nil
}

// saveNext takes the backup that follows the known ones.
func (s *saver) saveNext(ctx context.Context, known []*Backup) (*Backup, error) {
	var fallback string
	previous := latest(known)
	if base := baseAfter(previous, s.ring, time.Now()); base != nil {
		b, err := s.saveChanges(ctx, base, previous)
		switch {
		case err == nil:
			return b, nil
		case errors.Is(err, errChainDamaged):
			fallback = err.Error()
		// If tombstones were purged during the export, the node could only break the stream, so it is asked again.
		case errors.Is(err, client.ErrSince), errors.Is(s.checkBase(ctx, base), client.ErrSince):
			fallback = s.explainRefusal(ctx, base)
		default:
			return nil, fmt.Errorf("back up: %w", err)
		}
	}
	b, err := s.saveFull(ctx, known, false)
	if err == nil {
		b.Fallback = fallback
	}
	return b, err
}

var errChainDamaged = errors.New("the previous one failed verification")

// checkKnownDamage returns an error if damage has been found in the chain of b.
func (s *saver) checkKnownDamage(b *Backup) error {
	if err := checkMarks(b.chain()); err != nil {
		return err
	}
	return s.found.in(b)
}

// saveChanges takes an incremental backup on base, which is in the chain of the previous backup.
func (s *saver) saveChanges(ctx context.Context, base, previous *Backup) (b *Backup, err error) {
	if err := s.checkKnownDamage(previous); err != nil {
		return nil, chainFailure(err)
	}
	scrubbed := base.scrubbed(s.smallChain)
	if scrubbed {
		err = verifySizes(ctx, base.chain())
	} else {
		err = verifyChecksums(ctx, base.chain(), allFiles)
	}
	if err != nil {
		return nil, chainFailure(err)
	}
	b, err = s.exportChanges(ctx, base)
	if err != nil {
		return nil, err
	}
	if scrubbed { // The start times of the backups leave no gaps, whichever machines take them.
		err = chainFailure(verifyChecksums(ctx, base.chain(), dueBetween(previous.scrubbedUntil(b.Began), b.Began)))
	}
	if err == nil {
		err = b.writeManifest(ctx)
	}
	if err != nil {
		b.discard(ctx)
		return nil, err
	}
	return b, nil
}

// chainFailure marks an error as errChainDamaged. A file that cannot be read is of no more use than a damaged one.
func chainFailure(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errChainDamaged, err)
}

// probe returns the error with which an export of the changes since a backup would start.
func (s *saver) probe(ctx context.Context, base *Backup) error {
	err := s.db.Changes(ctx, base.start(), func(time.Time, io.Reader) error { return errProbed })
	if errors.Is(err, errProbed) {
		return nil
	}
	return err
}

// errProbed ends an export of which only the status was needed.
var errProbed = errors.New("export not needed")

// list returns the cluster's backups, as [OfCluster] does. It fails if the target holds
// only backups that are or may be of other clusters: a cluster that lost all its data restarts with a new ID, and a
// backup of the empty cluster must not take precedence over the one to restore.
func (s *saver) list(ctx context.Context) ([]*Backup, error) {
	all, err := List(ctx, s.to)
	if err != nil {
		return nil, err
	}
	ids := Clusters(all)
	hasOwn := slices.Contains(ids, clusterIDOf(s.ring.Cluster))
	switch denied := checkAccess(all); {
	case denied != nil && hasOwn:
		warning.Add(ctx, denied.Error())
	case denied != nil:
		return nil, fmt.Errorf("%w. If it is of a cluster that was lost, restore it first. "+
			"To start new backups beside it, run `thunderdb backup TARGET --whole` as this user", denied)
	case len(ids) > 0 && !hasOwn:
		return nil, fmt.Errorf("the target holds backups of another cluster (%s) and none of this one: if that cluster was lost, "+
			"restore it first. Then run `thunderdb backup TARGET --whole` to start this cluster's backups", strings.Join(ids, ", "))
	}
	return OfCluster(all, s.ring.Cluster), nil
}

// latest returns the newest consistent backup without a Fault, or nil.
func latest(all []*Backup) *Backup {
	for _, b := range slices.Backward(all) {
		if b.Fault == "" && !b.resumed && time.Until(b.Ended) <= maxAhead {
			return b
		}
	}
	return nil
}

// saveAttempts is how often a backup starts if its snapshot keeps getting lost.
const saveAttempts = 4

// newBackup returns a backup that has not started. base is nil for a full one.
func (s *saver) newBackup(base *Backup) *Backup {
	b := &Backup{Manifest: Manifest{Format: format, Cluster: s.ring.Cluster, Partitions: s.ring.Partitions}, target: s.to, after: base}
	if base != nil {
		b.After = base.Name
	}
	return b
}

func (s *saver) newWriter(b *Backup, records io.Reader) *writer {
	w := &writer{backup: b, lines: newExportLines(records, b.Partitions), fileSize: s.fileSize}
	if b.after != nil && b.root().duration() >= slowWhole {
		w.fileSize = min(w.fileSize, fileSize/longChainDivisor)
		w.window = window / longChainDivisor
	}
	return w
}

// exportChanges writes an incremental backup, except for its manifest.
func (s *saver) exportChanges(ctx context.Context, base *Backup) (*Backup, error) {
	for attempt := 1; ; attempt++ {
		b := s.newBackup(base)
		finish := progress.Of(ctx).Start(stepChanges, 0, int64(b.Partitions))
		proof := continuing(base)
		err := s.export(backupproto.With(ctx, proof), b, func(records io.Reader) error {
			_, err := s.newWriter(b, records).write(ctx, math.MaxInt)
			return err
		})
		finish()
		if err == nil {
			if err := s.saveReceipt(ctx, b, proof.Ticket); err != nil {
				b.noteMissingReceipt(ctx, err)
			}
			return b, nil
		}
		b.discard(ctx)
		if !errors.Is(err, client.ErrSnapshotLost) || attempt == saveAttempts {
			return nil, err
		}
	}
}

// export calls write with the records for a backup, and sets the backup's name and times.
func (s *saver) export(ctx context.Context, b *Backup, write func(records io.Reader) error) error {
	var since time.Time
	if b.after != nil {
		since = b.after.start()
	}
	var failed error
	err := s.db.Changes(ctx, since, func(began time.Time, records io.Reader) error {
		started := time.Now()
		if b.Name == "" {
			b.Name = nameOf(began)
			b.Began = began
		}
		failed = write(records)
		// It is rounded up to a second, because people pass this time to --at.
		b.Ended = began.Add(time.Since(started) + time.Second).Truncate(time.Second)
		return failed
	})
	return cmp.Or(failed, err) // err adds the node's address, but the cause may be the target.
}

// start returns when the backup began. A corrupted time in the manifest must not hide changes.
func (b *Backup) start() time.Time {
	if named, _ := parseName(b.Name); named.Before(b.Began) {
		return named
	}
	return b.Began
}

// cleanupContext limits the work that follows a failure, which may be the cancellation of ctx.
func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), timelimit.Of(10*time.Second))
}

// discard removes a backup that has failed, so that a full disk does not stay full. What remains is listed as unfinished.
func (b *Backup) discard(ctx context.Context) {
	if b.Name == "" {
		return
	}
	ctx, cancel := cleanupContext(ctx)
	defer cancel()
	_ = b.remove(ctx)
}

// nameOf returns the name for a backup that started at began. The cluster reports that time in milliseconds, so
// random microseconds are added to distinguish backups that start together.
func nameOf(began time.Time) string {
	return began.Add(time.Duration(rand.IntN(1000)) * time.Microsecond).UTC().Format(nameFormat)
}

func (b *Backup) writeManifest(ctx context.Context) error {
	text, err := json.MarshalIndent(&b.Manifest, "", " ")
	if err != nil {
		return err
	}
	return b.put(ctx, manifestName, append(text, '\n'))
}

// remove deletes a backup. It deletes the manifest first, so that a partly deleted backup appears unfinished.
func (b *Backup) remove(ctx context.Context) error {
	if d, ok := b.target.(dir); ok && d.isLink(b.Name) {
		return d.Remove(ctx, b.Name) // only the link: the files are outside the target
	}
	if err := b.target.Remove(ctx, b.Name+"/"+manifestName); err != nil {
		return err
	}
	return b.target.Remove(ctx, b.Name)
}

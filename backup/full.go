package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/kv"
)

// A full backup that is interrupted continues after its last checkpoint, with a new export. Each export has its own
// snapshot, so the files may then contain parts of transactions. All keys that differ between the snapshots have
// changed since the first one, so an incremental backup since then makes the chain consistent. That backup is the
// result. The full one is marked as resumed, and gets its manifest last.

// errNotResumable means that a full backup must start again.
var errNotResumable = errors.New("the backup cannot be resumed")

const (
	// resumedName is the file that marks a backup as resumed. The manifest of format 1 admits no new member.
	resumedName = "RESUMED"
	resumedText = "This backup was interrupted and resumed. Transactions are complete only together with an incremental backup after it.\n"
)

// fullBackup is a full backup in progress.
type fullBackup struct {
	*saver
	backup *Backup
	// lastKey is the stored key with which the backup's files end. It is empty if the backup cannot be resumed.
	lastKey string
	resumes int
	// exported says that the files cover all partitions.
	exported bool
	// standalone prevents resuming, because the caller expects a single folder.
	standalone bool
}

func (s *saver) newFullBackup() *fullBackup { return &fullBackup{saver: s, backup: s.newBackup(nil)} }

// saveFull takes a full backup. Unless it is standalone, it resumes after interruptions, also those of an earlier
// process.
func (s *saver) saveFull(ctx context.Context, known []*Backup, standalone bool) (*Backup, error) {
	job := s.adopt(ctx, known)
	for attempt := 1; ; attempt++ {
		job.standalone = standalone
		b, err := job.run(ctx)
		if err == nil {
			s.removeStopped(ctx, known)
			return b, nil
		}
		if job.survives(ctx, err) {
			job.stop(ctx)
			return nil, fmt.Errorf("back up: %w; the next backup resumes this one", err)
		}
		job.backup.discard(ctx)
		restart := errors.Is(err, errNotResumable) || errors.Is(err, client.ErrSnapshotLost)
		if !restart || attempt == saveAttempts {
			return nil, fmt.Errorf("back up: %w", err)
		}
		job = s.newFullBackup()
	}
}

// survives reports whether the backup can be resumed after an error. If the target has refused a write, it may be
// full, and would stay so.
func (j *fullBackup) survives(ctx context.Context, err error) bool {
	if j.lastKey == "" || errors.Is(err, errNotResumable) || errors.Is(err, errOtherCluster) {
		return false
	}
	_, ofTarget := errors.AsType[targetError](err)
	_, unreachable := errors.AsType[outageError](err)
	return !ofTarget || unreachable || ctx.Err() != nil
}

// run completes the backup, and resumes it as long as it makes progress.
func (j *fullBackup) run(ctx context.Context) (*Backup, error) {
	var stuckSince time.Time
	for failures := 0; ; {
		files := len(j.backup.Files)
		b, err := j.attempt(ctx)
		if err == nil || !j.survives(ctx, err) || isDenied(err) || errors.Is(err, client.ErrRefused) {
			return b, err
		}
		if failures == 0 || len(j.backup.Files) > files {
			failures = 0
			stuckSince = time.Now()
		}
		failures++
		if failures >= saveAttempts && time.Since(stuckSince) >= j.patience {
			return nil, err
		}
		finish := j.startStep(ctx, stepWait)
		waited := sleep.For(ctx, j.pause)
		finish()
		if !waited || ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
}

func isDenied(err error) bool {
	problem, ok := errors.AsType[*client.Problem](err)
	return ok && (problem.Status == http.StatusUnauthorized || problem.Status == http.StatusForbidden)
}

func (j *fullBackup) attempt(ctx context.Context) (*Backup, error) {
	if j.lastKey != "" {
		if err := j.checkResumable(ctx, j.backup); err != nil {
			return nil, err
		}
	}
	if !j.exported {
		if err := j.exportRest(ctx); err != nil {
			return nil, err
		}
		j.exported = true
	}
	if j.resumes == 0 {
		return j.backup, j.publish(ctx)
	}
	return j.reconcile(ctx)
}

// checkResumable returns an error unless the cluster has the changes since a backup began.
func (s *saver) checkResumable(ctx context.Context, b *Backup) error {
	if err := s.checkCluster(ctx); err != nil {
		return err
	}
	err := s.checkBase(ctx, b)
	if errors.Is(err, client.ErrSince) {
		return fmt.Errorf("%w: %w", errNotResumable, err)
	}
	return err
}

var errOtherCluster = errors.New("the cluster's ID has changed during the backup")

// checkCluster returns an error if the node has come back as part of another cluster, or members were force-removed.
func (s *saver) checkCluster(ctx context.Context) error {
	ring, err := s.db.Ring(ctx)
	if err == nil && ring.Cluster != s.ring.Cluster {
		return errOtherCluster
	}
	return err
}

// partition returns where the export continues.
func (j *fullBackup) partition() int {
	if j.lastKey == "" {
		return 0
	}
	return kv.Partition([]byte(j.lastKey), j.ring.Partitions)
}

func (j *fullBackup) startStep(ctx context.Context, name string) (finish func()) {
	return progress.Of(ctx).Start(name, int64(j.partition()), int64(j.ring.Partitions))
}

// exportRest adds the keys after lastKey.
func (j *fullBackup) exportRest(ctx context.Context) error {
	defer j.startStep(ctx, stepFull)()
	var skipThrough *record
	proof := continuing(nil)
	if j.lastKey != "" {
		j.resumes++
		proof = continuing(j.backup)
		proof.From = &backupproto.ResumePoint{Partition: j.partition(), Began: j.backup.Began}
		skipThrough = &record{partition: j.partition(), key: j.lastKey}
	}
	exportCtx := backupproto.With(ctx, proof)
	return j.export(exportCtx, j.backup, func(records io.Reader) error {
		w := j.newWriter(j.backup, records)
		w.resumes = j.resumes
		w.lines.skipThrough = skipThrough
		return j.writeFiles(ctx, w, proof.Ticket, proof.Resumable && !j.standalone)
	})
}

// writeFiles stores the records of one export. If it fails, the backup's files end at lastKey.
func (j *fullBackup) writeFiles(ctx context.Context, w *writer, ticket string, mayResume bool) error {
	kept := len(j.backup.Files)
	defer func() { j.backup.Files = j.backup.Files[:kept] }()
	for {
		// A checkpoint lists all files, so checkpoints become rarer as the backup grows.
		more, err := w.write(ctx, max(j.checkpointFiles, len(j.backup.Files)/100))
		if err != nil {
			return err
		}
		resumable := j.lastKey != "" || (more && mayResume)
		if more && !resumable {
			continue
		}
		// A backup in one piece needs no receipt, so it succeeds while the stores reject writes.
		switch err := j.saveReceipt(ctx, j.backup, ticket); {
		case err != nil && more:
			continue // The previous checkpoint stays usable.
		case errors.Is(err, client.ErrFull) && j.resumes > 0:
			return fmt.Errorf("%w: %w", errNotResumable, err)
		case err != nil && j.resumes > 0:
			return err
		case err != nil:
			j.backup.noteMissingReceipt(ctx, err)
		}
		grown := len(j.backup.Files) > kept
		kept = len(j.backup.Files)
		if resumable && grown {
			at, _ := w.lines.place() // Without a key, the backup cannot be resumed from here.
			j.lastKey = at.key
			err = j.saveCheckpoint(ctx, false)
		}
		if err != nil || !more {
			return err
		}
	}
}

// reconcile takes the incremental backup that makes a resumed one consistent, and publishes both.
func (j *fullBackup) reconcile(ctx context.Context) (_ *Backup, err error) {
	changes, err := j.exportChanges(ctx, j.backup)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			changes.discard(ctx)
		}
	}()
	if err := j.checkCluster(ctx); err != nil {
		return nil, err
	}
	if err := j.backup.removeUnlisted(ctx); err != nil {
		return nil, targetError{err}
	}
	if err := j.backup.put(ctx, resumedName, []byte(resumedText)); err != nil {
		return nil, err
	}
	if err := changes.writeManifest(ctx); err != nil {
		return nil, err
	}
	j.backup.resumed = true
	j.backup.Ended = changes.Ended // Releases that ignore the mark then prefer the incremental backup at any time.
	return changes, j.publish(ctx)
}

// publish writes the manifest.
func (j *fullBackup) publish(ctx context.Context) error {
	if j.lastKey == "" {
		return j.backup.writeManifest(ctx)
	}
	// Retention may have taken a backup that ran for days for an abandoned one.
	if err := verifySizes(ctx, []*Backup{j.backup}); errors.Is(err, ErrDamaged) {
		return targetError{err}
	}
	if err := j.backup.writeManifest(ctx); err != nil {
		return err
	}
	_ = j.to.Remove(ctx, j.backup.Name+"/"+checkpointName) // It is ignored beside a manifest.
	return nil
}

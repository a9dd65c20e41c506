package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/progress"
)

// A target has no locks, so it does not show whether the writer of a checkpoint still runs. A process that resumes
// another one's backup therefore links or copies the files into a folder of its own. It removes the earlier folder
// only if the checkpoint says that its writer has stopped.

// checkpointName is a file with the SHA-256 of the rest, and a checkpoint as JSON.
const checkpointName = "checkpoint"

// checkpoint is the state of an unfinished full backup.
type checkpoint struct {
	Manifest
	LastKey []byte `json:"last_key"`
	Resumes int    `json:"resumes"`
	Stopped bool   `json:"stopped"`
	// HasReceipt is false in the checkpoints of 0.7.0.
	HasReceipt bool `json:"has_receipt"`

	folder string
}

func (j *fullBackup) saveCheckpoint(ctx context.Context, stopped bool) error {
	c := checkpoint{Manifest: j.backup.Manifest, LastKey: []byte(j.lastKey), Resumes: j.resumes, Stopped: stopped, HasReceipt: true}
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(text)
	return j.backup.put(ctx, checkpointName, append(sum[:], text...))
}

// stop leaves the backup to a later process.
func (j *fullBackup) stop(ctx context.Context) {
	ctx, cancel := cleanupContext(ctx)
	defer cancel()
	_ = j.saveCheckpoint(ctx, true) // Otherwise the previous checkpoint serves.
}

// readCheckpoint returns nil unless a backup is unfinished and has an intact checkpoint.
func (b *Backup) readCheckpoint(ctx context.Context) *checkpoint {
	if !b.Unfinished() {
		return nil
	}
	data, err := b.target.Get(ctx, b.Name+"/"+checkpointName)
	if err != nil || len(data) < sha256.Size {
		return nil
	}
	text := data[sha256.Size:]
	sum := sha256.Sum256(text)
	c := &checkpoint{folder: b.Name}
	if !bytes.HasPrefix(data, sum[:]) || json.Unmarshal(text, c) != nil || c.Format != format {
		return nil
	}
	return c
}

// newestCheckpoint returns the furthest checkpoint of the cluster's latest full backup, or nil if that is complete.
func (s *saver) newestCheckpoint(ctx context.Context, known []*Backup) *checkpoint {
	var best *checkpoint
	for _, b := range slices.Backward(known) {
		if best != nil && b.Began.Before(best.Began) {
			break
		}
		c := b.readCheckpoint(ctx)
		usable := c != nil && len(c.LastKey) > 0 && c.Cluster == s.ring.Cluster && c.Partitions == s.ring.Partitions
		if usable && (best == nil || len(c.Files) > len(best.Files)) {
			best = c
		}
	}
	supersedes := func(b *Backup) bool { return b.understood && b.After == "" && !b.Began.Before(best.Began) }
	if best == nil || slices.ContainsFunc(known, supersedes) {
		return nil
	}
	return best
}

// adopt returns a backup that continues an unfinished one if that is possible, and otherwise a new one.
func (s *saver) adopt(ctx context.Context, known []*Backup) *fullBackup {
	c := s.newestCheckpoint(ctx, known)
	if c == nil {
		s.removeStopped(ctx, known)
		return s.newFullBackup()
	}
	earlier := &Backup{Name: c.folder, Manifest: c.Manifest, target: s.to}
	if !c.HasReceipt {
		s.vouchFor(ctx, earlier)
	}
	if err := s.checkResumable(ctx, earlier); err != nil {
		if errors.Is(err, errNotResumable) {
			s.removeStopped(ctx, known)
		}
		return s.newFullBackup() // Unlike an incremental export, a full one works while the stores reject writes.
	}
	b := &Backup{Name: unusedName(earlier, known), Manifest: c.Manifest, target: s.to}
	if b.Name == "" {
		return s.newFullBackup()
	}
	job := &fullBackup{saver: s, backup: b, lastKey: string(c.LastKey), resumes: c.Resumes}
	err := b.copyFiles(ctx, earlier)
	if err == nil {
		err = job.saveCheckpoint(ctx, false)
	}
	if _, outage := errors.AsType[outageError](err); !outage { // After an outage, a later attempt can still resume.
		s.removeStopped(ctx, known)
	}
	if err != nil {
		b.discard(ctx)
		return s.newFullBackup()
	}
	return job
}

// unusedName returns another name for the start of a backup, or "" if it finds none.
func unusedName(b *Backup, known []*Backup) string {
	const tries = 20
	for range tries {
		name := nameOf(b.Began)
		if !slices.ContainsFunc(known, func(other *Backup) bool { return other.Name == name }) {
			return name
		}
	}
	return ""
}

// removeStopped removes the cluster's unfinished backups whose writers have stopped. Retention removes the others.
func (s *saver) removeStopped(ctx context.Context, known []*Backup) {
	for _, b := range known {
		c := b.readCheckpoint(ctx)
		stopped := c != nil && c.Stopped && clusterIDOf(c.Cluster) == clusterIDOf(s.ring.Cluster)
		if stopped && ctx.Err() == nil {
			_ = b.remove(ctx)
		}
	}
}

// cloner is a Target that can copy a file without transferring it.
type cloner interface {
	clone(ctx context.Context, from, to string) error
}

// copyFiles copies the data files of another backup.
func (b *Backup) copyFiles(ctx context.Context, from *Backup) error {
	defer progress.Of(ctx).Start(stepAdopt, 0, from.Size())()
	copying, copyCtx := errgroup.WithContext(ctx)
	copying.SetLimit(maxConcurrentRequests)
	for i := range from.Files {
		copying.Go(func() error { return b.copyFile(copyCtx, from, &from.Files[i]) })
	}
	if err := copying.Wait(); err != nil {
		return err
	}
	return verifySizes(ctx, []*Backup{b})
}

func (b *Backup) copyFile(ctx context.Context, from *Backup, f *File) error {
	if target, ok := b.target.(cloner); ok && target.clone(ctx, from.Name+"/"+f.Name, b.Name+"/"+f.Name) == nil {
		progress.Of(ctx).Add(f.Bytes)
		return nil
	}
	data, err := from.readFile(ctx, f)
	if err != nil {
		return err
	}
	return b.put(ctx, f.Name, data)
}

// removeUnlisted removes the files that interrupted exports have written after their last checkpoints.
func (b *Backup) removeUnlisted(ctx context.Context) error {
	names, err := b.target.List(ctx)
	if err != nil {
		return err
	}
	listed := map[string]bool{checkpointName: true, resumedName: true}
	for _, f := range b.Files {
		listed[f.Name] = true
	}
	for _, name := range names {
		file, own := strings.CutPrefix(name, b.Name+"/")
		if !own || file == "" || listed[file] {
			continue
		}
		// A target may forbid deletions. Only the file that follows the last one would make the manifest look damaged.
		if err := b.target.Remove(ctx, name); err != nil && file == fileName(len(b.Files)+1) {
			return err
		}
	}
	return nil
}

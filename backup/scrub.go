package backup

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/progress"
)

// Each incremental backup checks the chain that it extends. It reads a small chain entirely. Of a large one, it checks
// the size of every file, and reads the files that have become due since the previous backup. A file is due once per
// scrubPeriod, at a time that follows from its checksum, so the rotation needs no state at the target.
const (
	smallChain  = 32 << 20
	scrubPeriod = 24 * time.Hour
)

// sizer is a Target that knows the sizes of files without reading them.
type sizer interface {
	// sizes returns the bytes of each file in a folder, by its name in that folder.
	sizes(ctx context.Context, folder string) (map[string]int64, error)
}

// scrubbed reports whether the backup's chain is read in rotation, rather than entirely.
func (b *Backup) scrubbed(small int64) bool {
	_, knowsSizes := b.target.(sizer)
	return knowsSizes && sizeOf(b.chain()) > small
}

// scrubbedUntil returns where the rotation continues after this backup, at the given time. It starts at the end of the
// full backup, so that the first incremental one after a long export has no backlog.
func (b *Backup) scrubbedUntil(now time.Time) time.Time {
	if b.after == nil && b.Ended.Before(now) {
		return b.Ended
	}
	return b.start()
}

func sizeOf(backups []*Backup) (bytes int64) {
	for _, b := range backups {
		bytes += b.Size()
	}
	return bytes
}

// verifySizes returns ErrDamaged if a file is missing or has the wrong size, as far as the target can tell.
func verifySizes(ctx context.Context, backups []*Backup) error {
	for _, b := range backups {
		target, ok := b.target.(sizer)
		if !ok {
			continue
		}
		sizes, err := target.sizes(ctx, b.Name)
		if err != nil {
			return fmt.Errorf("backup %s: %w", b.Name, err)
		}
		for _, f := range b.Files {
			if found := sizes[f.Name]; found != f.Bytes {
				return fmt.Errorf("backup %s, file %s: %w: %d bytes found, %d written", b.Name, f.Name, ErrDamaged, found, f.Bytes)
			}
		}
	}
	return nil
}

func allFiles(*File) bool { return true }

// dueBetween selects the files that become due after one time, and up to another.
func dueBetween(from, to time.Time) func(*File) bool {
	const digits = 12
	period := scrubPeriod.Milliseconds()
	return func(f *File) bool {
		offset, err := strconv.ParseInt(f.SHA256[:min(digits, len(f.SHA256))], 16, 64)
		return err != nil || (from.UnixMilli()+offset)/period != (to.UnixMilli()+offset)/period
	}
}

// verifyChecksums reads the selected files of some backups, without decompressing them.
func verifyChecksums(ctx context.Context, backups []*Backup, selected func(*File) bool) error {
	type backupFile struct {
		of   *Backup
		file *File
	}
	var files []backupFile
	var total int64
	for _, b := range backups {
		for i := range b.Files {
			if f := &b.Files[i]; selected(f) {
				files = append(files, backupFile{b, f})
				total += f.Bytes
			}
		}
	}
	defer progress.Of(ctx).Start(stepVerify, 0, total)()
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(writtenAtOnce) // This takes no more memory than writing a backup.
	for _, f := range files {
		reading.Go(func() error {
			_, err := f.of.readFile(ctx, f.file)
			return err
		})
	}
	return reading.Wait()
}

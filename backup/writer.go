package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/progress"
)

const (
	// fileSize is about how many bytes of records a file has before compression.
	fileSize = 8 << 20
	// window is how far back zstd looks. A restore needs that much memory for each backup of a chain.
	window = 1 << 20
	// longChainDivisor reduces both in a chain that may reach maxLinks, so that its restore needs no more memory.
	longChainDivisor = 4
	// writtenAtOnce limits the files that are in memory while they are written.
	writtenAtOnce = 2
	// reportEvery is how often the position of an export is reported within a file.
	reportEvery = 250 * time.Millisecond
)

// writer adds the records of one export to a backup.
type writer struct {
	backup   *Backup
	lines    *exportLines
	fileSize int
	window   int // 0 means the default
	// resumes counts the earlier exports of the backup. Each has its own file names, because a write that was given
	// up can still arrive.
	resumes int
}

// write stores at least count files, or the rest of the export, and stops at the end of a record. It adds them to
// the backup only if it succeeds.
func (w *writer) write(ctx context.Context, count int) (more bool, err error) {
	compressor, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(cmp.Or(w.window, window)))
	if err != nil {
		return false, err
	}
	writing, ctx := errgroup.WithContext(ctx)
	writing.SetLimit(writtenAtOnce)
	var files []File
	for more = true; more && ctx.Err() == nil; {
		var data bytes.Buffer
		var copied fileContent
		compressor.Reset(&data)
		copied, err = w.fill(compressor, progress.Of(ctx))
		more = copied.bytes >= w.fileSize
		if err = errors.Join(err, compressor.Close()); err != nil || copied.bytes == 0 {
			break
		}
		sum := sha256.Sum256(data.Bytes())
		f := File{
			Name: w.name(len(w.backup.Files) + len(files) + 1), Records: copied.records,
			Bytes: int64(data.Len()), SHA256: hex.EncodeToString(sum[:]),
		}
		files = append(files, f)
		writing.Go(func() error { return w.backup.put(ctx, f.Name, data.Bytes()) })
		if len(files) >= count && w.lines.endsRecord() {
			break
		}
	}
	err = cmp.Or(err, ctx.Err()) // Wait cancels ctx.
	if err := cmp.Or(writing.Wait(), err); err != nil {
		return false, err
	}
	w.backup.Files = append(w.backup.Files, files...)
	return more, nil
}

func (w *writer) name(n int) string {
	if w.resumes == 0 {
		return fileName(n)
	}
	return fmt.Sprintf("%06d-%d.ndjson.zst", n, w.resumes)
}

// fileContent is the size of a file before compression.
type fileContent struct {
	records int64
	bytes   int
}

// fill copies the lines of one file. Keys are hashed to partitions, so the partition tells how far the export is.
func (w *writer) fill(to io.Writer, tracker *progress.Tracker) (copied fileContent, err error) {
	var reported time.Time
	for copied.bytes < w.fileSize {
		size, err := w.lines.copyNext(to)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return copied, err
		}
		copied.bytes += size
		if w.lines.endsRecord() {
			copied.records++
		}
		if time.Since(reported) >= reportEvery {
			reported = time.Now()
			at, _ := w.lines.place()
			tracker.Reach(int64(at.partition))
		}
	}
	return copied, nil
}

// targetError marks an error as one of the target, rather than of the cluster.
type targetError struct{ error }

func (e targetError) Unwrap() error { return e.error }

// put writes a file in the backup's folder.
func (b *Backup) put(ctx context.Context, name string, data []byte) error {
	if err := b.target.Put(ctx, b.Name+"/"+name, data); err != nil {
		return targetError{err}
	}
	return nil
}

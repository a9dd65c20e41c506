package backup

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/klauspost/compress/zstd"
)

// ErrDamaged is returned if a backup file has been corrupted or modified.
var ErrDamaged = errors.New("the file is damaged")

// reader reads one backup's records in order, excluding its base backups. It holds one compressed file in memory
// at a time.
type reader struct {
	from   *Backup
	files  []File         // the files not opened yet
	text   *zstd.Decoder  // decompresses the current file
	lines  *bufio.Scanner // splits text into lines; nil before the first file
	now    record         // the current record
	number int64          // the current record's position, counting from 1
	ended  bool
}

// newReader returns a reader for b. The caller must call Close on its text field.
func newReader(b *Backup) (*reader, error) {
	text, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
	return &reader{from: b, files: b.Files, text: text}, err
}

// next reads the next record into now, or sets ended. An invalid record is not an error.
func (r *reader) next(ctx context.Context) error {
	for r.lines == nil || !r.lines.Scan() {
		if r.lines != nil && r.lines.Err() != nil {
			err := fmt.Errorf("backup %s: %w", r.from.Name, r.lines.Err())
			r.from.markDamaged(ctx, err) // The file is in memory, so it is its content that cannot be decompressed.
			return err
		}
		if len(r.files) == 0 {
			r.now = record{}
			r.ended = true
			return nil
		}
		if err := r.open(ctx, &r.files[0]); err != nil {
			return err
		}
		r.files = r.files[1:]
	}
	r.number++
	var err error
	if r.now, err = parseRecord(r.lines.Bytes(), r.from.Partitions); err != nil {
		r.now.invalid = fmt.Errorf("backup %s: record %.100q: %w", r.from.Name, r.lines.Bytes(), err)
	}
	return nil
}

// open loads a file, verifies its checksum, and starts decompressing it.
func (r *reader) open(ctx context.Context, f *File) error {
	compressed, err := r.from.readFile(ctx, f)
	if err != nil {
		return err
	}
	r.lines = bufio.NewScanner(r.text)
	r.lines.Buffer(nil, math.MaxInt) // A line holds a whole value, so it can be very long.
	return r.text.Reset(bytes.NewReader(compressed))
}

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

// ErrDamaged is returned for a file that is not as it was written.
var ErrDamaged = errors.New("the file is damaged")

// reader reads the records of a backup's own files, in their order. It has one packed file at a time
// in memory.
type reader struct {
	from   *Backup
	files  []File         // that are left
	text   *zstd.Decoder  // of the file that is read
	lines  *bufio.Scanner // of text; nil before the first file
	now    record         // the last that was read
	number int64          // of now, from 1
	ended  bool
}

// newReader returns a reader whose text the caller must close.
func newReader(b *Backup) (*reader, error) {
	text, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
	return &reader{from: b, files: b.Files, text: text}, err
}

// next reads the next record into now, or sets ended. An invalid record is not an error.
func (r *reader) next(ctx context.Context) error {
	for r.lines == nil || !r.lines.Scan() {
		if r.lines != nil && r.lines.Err() != nil {
			return fmt.Errorf("backup %s: %w", r.from.Name, r.lines.Err())
		}
		if len(r.files) == 0 {
			r.now, r.ended = record{}, true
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

// open reads a file, and checks it.
func (r *reader) open(ctx context.Context, f *File) error {
	packed, err := r.from.readFile(ctx, f)
	if err != nil {
		return err
	}
	r.lines = bufio.NewScanner(r.text)
	r.lines.Buffer(nil, math.MaxInt) // a line is as long as a value may be
	return r.text.Reset(bytes.NewReader(packed))
}

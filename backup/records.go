package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// record is a line of a backup.
type record struct {
	line      []byte // without its line break; valid until the next one is read
	partition int    // of the key
	key       string // in stored form, by which backups are sorted
	deleted   bool
	expires   time.Time // zero is never
	// A large collection takes several lines. part counts them from 1, and all but the last have more.
	part int
	more bool
}

func (r *record) compare(with *record) int {
	return cmp.Or(cmp.Compare(r.partition, with.partition), cmp.Compare(r.key, with.key))
}

// follows returns an error unless r may come after previous, which is zero at the start.
func (r *record) follows(previous *record) error {
	switch {
	case previous.more && (r.key != previous.key || r.part != previous.part+1), !previous.more && r.part > 1:
		return errParts
	case !previous.more && previous.line != nil && previous.compare(r) >= 0:
		return errors.New("records are not sorted by partition and key")
	}
	return nil
}

var errParts = errors.New("the parts of a collection are incomplete or out of order")

// parseRecord reads a line of a backup that has so many partitions.
func parseRecord(line []byte, partitions int) (record, error) {
	var doc struct { // what client.Record has, without the value: that is passed on as it stands
		Key     *string      `json:"key"`
		KeyB64  []byte       `json:"key_b64"`
		DB      namespace.ID `json:"db"`
		Deleted bool         `json:"deleted"`
		Expires time.Time    `json:"expires"`
		Part    int          `json:"part"`
		More    bool         `json:"more"`
	}
	if err := json.Unmarshal(line, &doc); err != nil {
		return record{}, err
	}
	key := string(doc.KeyB64)
	if doc.Key != nil {
		key = *doc.Key
	}
	key = string(doc.DB.Key([]byte(key)))
	return record{line, kv.Partition([]byte(key), partitions), key, doc.Deleted, doc.Expires, doc.Part, doc.More}, nil
}

// reader reads the records of a backup's own files, in their order. It has one packed file at a time
// in memory.
type reader struct {
	from  *Backup
	files []File         // that are left
	text  *zstd.Decoder  // of the file that is read
	lines *bufio.Scanner // of text; nil before the first file
	now   record         // the last that was read
	ended bool
}

// next reads the next record into now, or sets ended. What is not as it was written is an error.
func (r *reader) next(ctx context.Context) error {
	for r.lines == nil || !r.lines.Scan() {
		if r.lines != nil && r.lines.Err() != nil {
			return fmt.Errorf("backup %s: %w", r.from.Name, r.lines.Err())
		}
		if len(r.files) == 0 && r.now.more {
			return fmt.Errorf("backup %s: %w", r.from.Name, errParts)
		}
		if len(r.files) == 0 {
			r.ended = true
			return nil
		}
		if err := r.open(ctx, &r.files[0]); err != nil {
			return err
		}
		r.files = r.files[1:]
	}
	read, err := parseRecord(r.lines.Bytes(), r.from.Partitions)
	if err == nil {
		err = read.follows(&r.now)
	}
	if err != nil {
		return fmt.Errorf("backup %s: record %.100q: %w", r.from.Name, r.lines.Bytes(), err)
	}
	r.now = read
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

// ErrDamaged is returned for a file that is not as it was written.
var ErrDamaged = errors.New("the file is damaged")

// read calls visit for each key that the backup has anything of, those that it consists of
// included, with the newest record or each of its parts. The record is valid during visit only.
func (b *Backup) read(ctx context.Context, visit func(*record) error) error {
	var all []*reader // the newest first
	for _, part := range b.chain() {
		text, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
		if err != nil {
			return err
		}
		defer text.Close()
		r := &reader{from: part, files: part.Files, text: text}
		if err := r.next(ctx); err != nil {
			return err
		}
		all = append(all, r)
	}
	for {
		var first *reader
		for _, r := range all {
			if !r.ended && (first == nil || r.now.compare(&first.now) < 0) {
				first = r
			}
		}
		if first == nil {
			return nil
		}
		newest := first.now
		for _, r := range all {
			for !r.ended && r.now.compare(&newest) == 0 {
				if r == first {
					if err := visit(&r.now); err != nil {
						return err
					}
				}
				if err := r.next(ctx); err != nil {
					return err
				}
			}
		}
	}
}

package integrity

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"

	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// manifest is what Pebble learns about the logs from a MANIFEST.
type manifest struct {
	edits    int
	firstLog uint64 // Logs with lower numbers were flushed to tables.
	lastSeq  uint64 // No write with a higher sequence number was flushed.
	torn     bool   // The file ends in a bad record.
}

// These are the tags of the fields with which Pebble begins an edit. The tables follow them.
const (
	tagComparer       = 1
	tagFirstLog       = 2
	tagNextFile       = 3
	tagLastSeq        = 4
	tagPreviousLog    = 9
	tagCreatedBacking = 105
	tagRemovedBacking = 106
)

// readManifest reads a MANIFEST up to its first bad record, as Pebble does.
func readManifest(fs vfs.FS, path string) (manifest, error) {
	var m manifest
	f, err := fs.Open(path)
	if err != nil {
		return m, &FileError{Path: path, Err: err}
	}
	defer f.Close()
	records := record.NewReader(f, 0)
	for {
		edit, err := nextRecord(records)
		switch {
		case errors.Is(err, io.EOF):
			return m, nil
		case record.IsInvalidRecord(err):
			m.torn = true
			return m, nil
		case err != nil:
			return m, &FileError{Path: path, Err: err}
		}
		m.apply(bytes.NewBuffer(edit))
	}
}

// apply reads the fields of an edit that precede its tables.
func (m *manifest) apply(edit *bytes.Buffer) {
	m.edits++
	number := func() uint64 {
		n, _ := binary.ReadUvarint(edit) // It is 0 at the end, which is no tag.
		return n
	}
	for {
		switch number() {
		case tagComparer:
			edit.Next(int(min(number(), math.MaxInt32)))
		case tagFirstLog:
			m.firstLog = number()
		case tagLastSeq:
			m.lastSeq = number()
		case tagNextFile, tagPreviousLog, tagRemovedBacking:
			number()
		case tagCreatedBacking:
			number()
			number()
		default:
			return
		}
	}
}

// verifyUnrecorded tells a MANIFEST that has lost a flush from one whose last edit a crash has torn. Pebble deletes
// a log only after it has synced the edit of its flush, so only a lost edit leaves a gap before the remaining logs.
func verifyUnrecorded(fs vfs.FS, dir, path string) error {
	m, err := readManifest(fs, path)
	if err != nil {
		return err
	}
	if m.edits == 0 {
		return &FileError{Path: path, Err: errors.New("it has no valid record")}
	}
	if !m.torn {
		return nil
	}
	names, err := fs.List(dir)
	if err != nil {
		return &FileError{Path: dir, Err: err}
	}
	const none = math.MaxUint64
	var firstSeq uint64 = none
	for _, base := range names {
		name, ok := ParseFileName(base)
		if !ok || name.Kind != Log || name.Number < m.firstLog {
			continue
		}
		if seq, found := firstSeqOf(fs, fs.PathJoin(dir, base), name.Number); found {
			firstSeq = min(firstSeq, seq)
		}
	}
	if firstSeq != none && firstSeq > m.lastSeq+1 {
		return &FileError{Path: path, Err: errors.New("it has a bad record, and the log that precedes it is gone")}
	}
	return nil
}

// firstSeqOf returns the sequence number of the first batch in a log, if that can be read.
func firstSeqOf(fs vfs.FS, path string, number uint64) (seq uint64, found bool) {
	f, err := fs.Open(path)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	batch, err := nextRecord(newLogReader(f, number))
	if err != nil {
		return 0, false
	}
	header, found := batchrepr.ReadHeader(batch)
	return uint64(header.SeqNum), found
}

// newLogReader returns a reader of the log with a number. It ignores what a recycled file has of an earlier log.
func newLogReader(r io.Reader, number uint64) *record.Reader {
	return withNumber(record.NewReader, r, number)
}

// withNumber converts the number to a type that Pebble does not export.
func withNumber[N ~uint64](newReader func(io.Reader, N) *record.Reader, r io.Reader, number uint64) *record.Reader {
	return newReader(r, N(number))
}

// nextRecord returns the next whole record of a log or a MANIFEST.
func nextRecord(records *record.Reader) ([]byte, error) {
	r, err := records.Next()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

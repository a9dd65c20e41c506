package rdb

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/thunderdb/thunderdb/internal/base/tempfile"
	"github.com/thunderdb/thunderdb/internal/collection"
)

// spillSize is how much of a value a Writer holds in memory.
const spillSize = 4 << 20

// Writer writes a file that Redis 7.0 and later load. A collection's length precedes its elements, so
// large ones pass through a temporary file. After any error the output is incomplete.
//
// Field TTLs need Redis 7.4. The header then gets that version if the output is a regular file. Redis
// also loads them under the older one.
type Writer struct {
	out   *bufio.Writer
	sum   *summingWriter
	db    int
	value encoder
	spill *os.File // has the start of the value's body; nil while that fits in memory

	file      rewritable // nil unless the output is one
	start     int64      // the offset of the header in file
	fieldTTLs int64      // hashes that have any
}

type rewritable interface {
	io.Seeker
	io.WriterAt
}

type summingWriter struct {
	out  io.Writer
	sum  uint64
	size int64
}

// Write implements io.Writer.
func (w *summingWriter) Write(p []byte) (int, error) {
	w.sum = checksum(w.sum, p)
	w.size += int64(len(p))
	return w.out.Write(p)
}

// NewWriter starts a file. The caller must close the Writer.
func NewWriter(out io.Writer) *Writer {
	sum := &summingWriter{out: out}
	w := &Writer{out: bufio.NewWriterSize(sum, bufferSize), sum: sum, db: -1}
	if file, ok := out.(rewritable); ok {
		if start, err := file.Seek(0, io.SeekCurrent); err == nil {
			w.file = file
			w.start = start
		}
	}
	_, _ = w.out.Write(fileHeader(streamVersion)) // it fits the buffer
	return w
}

func fileHeader(version int) []byte { return fmt.Appendf(nil, "REDIS%04d", version) }

// Begin starts a value.
func (w *Writer) Begin(t collection.Type) { w.value = encoder{typ: t, body: w.value.body[:0]} }

// Add appends an element. Those of a stream must be in stored order, and must not change until End.
func (w *Writer) Add(e collection.Element) (err error) {
	if err := w.value.add(e); err != nil || len(w.value.body) < spillSize || w.value.typ == collection.String {
		return err
	}
	if w.spill == nil {
		if w.spill, err = tempfile.Create(os.TempDir()); err != nil {
			return fmt.Errorf("buffer a large collection: %w; set TMPDIR to a writable directory", err)
		}
	}
	_, err = w.spill.Write(w.value.body)
	w.value.body = w.value.body[:0]
	if err != nil {
		return fmt.Errorf("buffer a large collection: %w; set TMPDIR to a directory with enough space", err)
	}
	return nil
}

// End writes the value under a key that the file does not have yet. expires is as in [Item].
func (w *Writer) End(db int, key []byte, expires int64) error {
	head := w.out.AvailableBuffer()
	if db != w.db {
		head = appendLength(append(head, opSelectDB), uint64(db))
		w.db = db
	}
	if expires != 0 {
		head = appendMillis(append(head, opExpireMillis), expires)
	}
	code, count := w.value.finish()
	_, err := w.out.Write(append(appendString(append(head, code), key), count...))
	var body io.Reader = bytes.NewReader(w.value.body)
	if w.spill != nil {
		body = io.MultiReader(io.NewSectionReader(w.spill, 0, 1<<62), body)
	}
	if err == nil && code == typeHashTTL {
		w.fieldTTLs++
		err = w.value.hash.copyFields(w.out, body, w.value.count)
	} else if err == nil {
		_, err = io.Copy(w.out, body)
	}
	return errors.Join(err, w.Close())
}

// FieldTTLs returns the number of hashes so far that have field TTLs.
func (w *Writer) FieldTTLs() int64 { return w.fieldTTLs }

// Finish completes the file.
func (w *Writer) Finish() error {
	_ = w.out.WriteByte(opEOF) // Flush returns the error
	if err := w.out.Flush(); err != nil {
		return err
	}
	if w.fieldTTLs > 0 && w.file != nil {
		w.raiseVersion()
	}
	_, err := w.sum.out.Write(binary.LittleEndian.AppendUint64(nil, w.sum.sum))
	return err
}

// raiseVersion rewrites the header, unless the file only allows appending.
func (w *Writer) raiseVersion() {
	old := fileHeader(streamVersion)
	next := fileHeader(fieldTTLVersion)
	if _, err := w.file.WriteAt(next, w.start); err != nil {
		return
	}
	// The checksum is linear, so it changes by that of the difference, which is zero after the header.
	difference := checksum(0, old) ^ checksum(0, next)
	zeros := make([]byte, bufferSize)
	for left := w.sum.size - int64(len(old)); left > 0; left -= bufferSize {
		difference = checksum(difference, zeros[:min(left, bufferSize)])
	}
	w.sum.sum ^= difference
}

// Close removes any temporary file. It does not complete the output.
func (w *Writer) Close() error {
	spill := w.spill
	w.spill = nil
	if spill == nil {
		return nil
	}
	return spill.Close()
}
